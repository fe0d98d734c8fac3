import com.google.gson.Gson;
import java.io.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.pulsar.client.admin.PulsarAdmin;

/** Reads one request per line, runs the programs concurrently and writes one response per line. See ../interpreter.ts. */
public class Interpreter {
  static class Program {
    int partitions;
    String schema = "bytes";
    List<Step> steps;
  }

  static class Request {
    int id, quietMs, patienceMs;
    String httpUrl, serviceUrl;
    Program program;
    List<Map<String, List<String>>> expected;
    boolean isReference;
  }

  static final String NAMESPACE = "public/differential-" + Long.toString(System.currentTimeMillis(), 36);
  static final Map<String, PulsarAdmin> admins = new HashMap<>();

  public static void main(String[] args) throws Exception {
    var gson = new Gson();
    var threads = Executors.newFixedThreadPool(Integer.parseInt(args[0]));
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      var request = gson.fromJson(line, Request.class);
      threads.execute(() -> System.out.println(gson.toJson(respond(request))));
    }
    System.exit(0);
  }

  static Map<String, Object> respond(Request request) {
    try (var execution = new Execution(request, admin(request.httpUrl))) {
      return Map.of("id", request.id, "observations", execution.run());
    } catch (Throwable error) {
      return Map.of("id", request.id, "error", error.toString());
    }
  }

  static synchronized PulsarAdmin admin(String url) throws Exception {
    if (!admins.containsKey(url)) {
      var admin = PulsarAdmin.builder().serviceHttpUrl(url).requestTimeout(60, TimeUnit.SECONDS).build();
      admin.namespaces().createNamespace(NAMESPACE, 1);
      admins.put(url, admin);
    }
    return admins.get(url);
  }
}

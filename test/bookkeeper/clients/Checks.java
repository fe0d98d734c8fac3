import java.util.Arrays;
import java.util.Objects;

/** Prints a PASS or FAIL line for each check. */
class Checks {
  static int failures;

  interface Body {
    void run() throws Exception;
  }

  static void check(String name, Body body) {
    try {
      body.run();
      System.out.println("PASS " + name);
    } catch (Throwable error) {
      failures++;
      System.out.println("FAIL " + name);
      error.printStackTrace(System.out);
    }
  }

  static void equal(Object found, Object expected) {
    if (!Objects.deepEquals(found, expected))
      throw new AssertionError("found, expected: " + Arrays.deepToString(new Object[] {found, expected}));
  }

  static void fails(Class<? extends Exception> expected, Body body) throws Exception {
    try {
      body.run();
    } catch (Exception error) {
      if (expected.isInstance(error)) return;
      throw error;
    }
    throw new AssertionError("expected " + expected.getName());
  }

  static byte[] payload(long id) {
    return ("entry " + id + ";").repeat((int) (id % 7)).getBytes();
  }
}

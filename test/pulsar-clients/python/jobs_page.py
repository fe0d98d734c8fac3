"""Runs the worker of docs/jobs.md: jobs_page.py SERVICE_URL HTTP_URL"""

import json
import re
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

import pulsar

service_url, http_url = sys.argv[1:3]
page = (Path(__file__).parents[3] / "docs/jobs.md").read_text(encoding="utf-8")
source = re.search(r"^```python\n(.*?)^```$", page, re.M | re.S)[1].replace("pulsar://127.0.0.1:6650", service_url)


def check(title: str, seen: object, wanted: object) -> None:
    print(f"PASS {title}" if seen == wanted else f"FAIL {title}: {seen!r}, not {wanted!r}", flush=True)


def backlog() -> int:
    with urllib.request.urlopen(f"{http_url}/admin/v2/persistent/public/default/thumbnails/stats") as response:
        return json.load(response)["subscriptions"]["workers"]["msgBacklog"]


client = pulsar.Client(service_url)
letters = client.subscribe("thumbnails-workers-DLQ", "test")
producer = client.create_producer("thumbnails")
for job in (b"not JSON", b'{"file": "cat.png"}'):
    producer.send(job)

worker = subprocess.Popen([sys.executable, "-u", "-c", source], stdout=subprocess.PIPE, text=True)
try:
    check("a failing job becomes a dead letter", letters.receive(60_000).data(), b"not JSON")
    deadline = time.monotonic() + 30
    while backlog() > 0 and time.monotonic() < deadline:
        time.sleep(0.1)
    check("every job is acknowledged", backlog(), 0)
finally:
    worker.terminate()
    output = worker.communicate()[0]
    client.close()
check("a job runs once", output.count("resized cat.png"), 1)
check("a failing job is retried three times", output.count("failed: "), 4)

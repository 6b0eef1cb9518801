"""The job queues of docs/frameworks.md, set up by the lines of that page: a producer and a worker of each.

The producer adds a job for each line of its input, and tries again after errors. The job writes that
line to the descriptor in DONE."""

import contextlib
import os
import pathlib
import re
import select
import subprocess
import sys
import tempfile

from torc_cluster import PATIENCE, ROOT

PAGE = ROOT / "docs" / "frameworks.md"
SECTION = re.compile(r"^## (\w+)\n[^#]*?^```\w+\n((?:.*\n)*?)```", re.MULTILINE)
SETTINGS = {name.lower(): code for name, code in SECTION.findall(PAGE.read_text())}
PREFIXES = {name: words.split() for name, words in
            re.findall(r"^\| (\w+) \| `(.*?)` \|", PAGE.read_text(), re.MULTILINE)}

PYTHON = """
import os, sys, time
SETTINGS
def report(line):
    os.write(int(os.environ["DONE"]), line.encode())
%s
if sys.argv[1:] == ["work"]:
    %s
elif sys.argv[1:] == ["add"]:
    for line in sys.stdin:
        while True:
            try:
                %s
                break
            except Exception as error:
                print(error, file=sys.stderr)
                time.sleep(0.05)
"""
BULLMQ = """
const { Queue, Worker } = require('bullmq');
SETTINGS
const done = (text) => require('fs').writeSync(Number(process.env.DONE), text);
if (process.argv[2] === 'work') {
  new Worker('jobs', async (job) => done(job.data), { connection, concurrency: 5 })
    .on('error', console.error);
} else (async () => {
  const queue = new Queue('jobs', { connection }).on('error', console.error);
  for await (const line of require('readline').createInterface({ input: process.stdin })) {
    if (line === 'fill') {
      await queue.addBulk(Array(1000).fill({ name: 'later', data: '', opts: { delay: 1e9 } }));
    } else if (line === 'drain' || line === 'clean') {
      await (line === 'drain' ? queue.drain(true) : queue.clean(0, 0, 'completed'));
    } else {
      while (!await queue.add('report', `${line}\\n`).catch(console.error));
      continue;
    }
    done(`${line}\\n`);
  }
})();
"""
SIDEKIQ = """
require "sidekiq"
Redis.silence_deprecations = true # Debian's Sidekiq is older than its redis-rb
SETTINGS
class Report
  include Sidekiq::Worker
  DONE = IO.for_fd(ENV["DONE"].to_i, autoclose: false)
  def perform(line) = DONE.syswrite(line)
end
return if Sidekiq.server?
exec("sidekiq", "-r", File.expand_path(__FILE__), "-c", "5", Report::DONE => Report::DONE) if ARGV == ["work"]
$stdin.each_line do |line|
  Report.perform_async(line)
rescue Redis::BaseError
  sleep 0.05
  retry
end
"""
PROGRAMS = {
    "bullmq": ("node", "jobs.cjs", BULLMQ),
    "celery": (sys.executable, "jobs.py", PYTHON % (
        "task = app.task(name='report', ignore_result=True)(report)",
        "app.worker_main(['worker', '--pool=threads', '--concurrency=5', '--without-mingle'])",
        "task.delay(line)")),
    "dramatiq": (sys.executable, "jobs.py", PYTHON % (
        "actor = dramatiq.actor(report)",
        "dramatiq.Worker(dramatiq.get_broker(), worker_threads=5).start(); time.sleep(86400)",
        "actor.send(line)")),
    "rq": (sys.executable, "jobs.py", PYTHON % (
        "import rq; queue = rq.Queue(connection=connection)",
        "rq.SimpleWorker([queue], connection=connection).work(logging_level='WARNING')",
        "queue.enqueue('__main__.report', line)")),
    "sidekiq": ("ruby", "jobs.rb", SIDEKIQ),
}


class Jobs:
    def __init__(self, name, producer, reader, log):
        self.name, self.producer, self.reader, self.log = name, producer, reader, log

    def add(self, lines):
        self.producer.stdin.write("".join(f"{line}\n" for line in lines).encode())
        self.producer.stdin.flush()

    def wait(self, lines):
        """Until each of these jobs was done at least once."""
        left, rest = {str(line).encode() for line in lines}, b""
        while left:
            ready = select.select([self.reader], [], [], 60 * PATIENCE)[0]
            data = ready and os.read(self.reader, 65536)
            assert data, f"{self.name} has not done {len(left)} jobs:\n{self.log.read_text()[-3000:]}"
            *done, rest = (rest + data).split(b"\n")
            left.difference_update(done)


@contextlib.contextmanager
def running(name, sentinel_ports):
    interpreter, file, code = PROGRAMS[name]
    settings = re.sub(r"1000([1-3])", lambda match: str(sentinel_ports[int(match[1]) - 1]), SETTINGS[name])
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        (folder / file).write_text(code.replace("SETTINGS", settings))
        log = stack.enter_context(open(folder / "log", "ab"))
        reader, writer = os.pipe()
        stack.callback(os.close, reader)
        environment = dict(os.environ, DONE=str(writer), NODE_PATH=str(ROOT / "tests/clients/node_modules"))
        for role in ("work", "add"):
            process = stack.enter_context(subprocess.Popen(
                [interpreter, file, role], cwd=folder, env=environment, pass_fds=[writer],
                stdin=subprocess.PIPE, stdout=log, stderr=log))
            stack.callback(process.kill)
        os.close(writer)
        yield Jobs(name, process, reader, folder / "log")

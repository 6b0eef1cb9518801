# Sidekiq: jobs that a worker process does. `sidekiq.rb PORT [JOBS [NAMESPACE]]`
#
# The worker is `sidekiq` itself. It loads this file too, and tells of each job through a pipe.
require "sidekiq/api"

Redis.silence_deprecations = true # Debian's Sidekiq is older than its redis-rb
port, jobs, namespace = ENV["SIDEKIQ_PROGRAM"]&.split || ARGV
jobs = (jobs || 50).to_i
connection = { url: "redis://127.0.0.1:#{port}", namespace: namespace }.compact
Sidekiq.configure_client { |config| config.redis = connection }
Sidekiq.configure_server do |config|
  config.redis = connection
  config.options[:poll_interval_average] = 1
  config.logger.level = Logger::ERROR
  # Sidekiq does not stop its heartbeat when it ends. A beat just then would list the process again.
  require "sidekiq/launcher"
  Sidekiq::Launcher.send(:remove_const, :BEAT_PAUSE)
  Sidekiq::Launcher.const_set(:BEAT_PAUSE, 3600)
end

class Report
  include Sidekiq::Worker
  DONE = ENV["SIDEKIQ_DONE"] && IO.for_fd(ENV["SIDEKIQ_DONE"].to_i, autoclose: false)

  def perform(number)
    DONE.syswrite("#{number}\n")
  end
end

class Fail
  include Sidekiq::Worker
  sidekiq_options retry: 0

  def perform
    raise "no such account"
  end
end

return if Sidekiq.server?

reader, writer = IO.pipe
environment = { "SIDEKIQ_PROGRAM" => [port, jobs, namespace].join(" "), "SIDEKIQ_DONE" => writer.fileno.to_s }
worker = spawn(environment, "sidekiq", "-r", File.expand_path(__FILE__), "-c", "5", writer.fileno => writer.fileno)
writer.close
begin
  Fail.perform_async
  Report.perform_in(1, -1)
  jobs.times { |number| Report.perform_async(number) }
  done = (jobs + 1).times.map { Integer(reader.gets) }
ensure
  Process.kill("TERM", worker)
  Process.wait(worker)
end

raise "jobs were done twice, or not at all" if done.sort != [-1, *0...jobs]

stats = Sidekiq::Stats.new
counts = [stats.processed, stats.failed, stats.dead_size, stats.enqueued, stats.scheduled_size,
          stats.processes_size]
raise "the statistics are wrong: #{counts}" if counts != [jobs + 2, 1, 1, 0, 0, 0]

# Sidekiq, set up for Sentinel. `sentinel_sidekiq.rb HOST:PORT...`: see test_sentinel_clients.py.
require "sidekiq"

Redis.silence_deprecations = true # Debian's Sidekiq is older than its redis-rb
sentinels = ARGV.map { |address| address.split(":") }.map { |host, port| { host: host, port: port.to_i } }
Sidekiq.configure_client do |config|
  config.redis = { url: "redis://any", sentinels: sentinels, role: :master, timeout: 0.5 }
end
$stdout.sync = true
$stdin.each_line do |line|
  Sidekiq::Client.push("class" => "Report", "args" => [line.strip])
  puts(Sidekiq.redis { |redis| redis.info("server")["tcp_port"] })
rescue Redis::BaseError
  sleep 0.05
  retry
end

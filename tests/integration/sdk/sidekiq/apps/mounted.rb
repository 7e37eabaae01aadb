# frozen_string_literal: true

# Calls Sidekiq::Web as `run Sidekiq::Web` would, and notes its answers.
require "logger"
require "rack"
require "sidekiq/web" if ARGV.include?("web-first")
require_relative "common"
require "sidekiq/web"

# Adds its name to the answer.
class Stamp
  def initialize(app, options = {})
    note("built")
    @app = app
    @name = block_given? ? yield : options.fetch(:name)
  end

  def call(env)
    status, headers, body = @app.call(env)
    [status, headers.merge("stamps" => "#{@name} #{headers["stamps"]}"), body]
  end
end

# A plugin with a tab.
module Locks
  def self.registered(app) = app.get("/locks") { "no locks" }
end

def get(path = "/home", app: Sidekiq::Web, **env) = Rack::MockRequest.new(app).get(path, env)

JSON.parse(ARGV.first).each do |variables|
  ENV.update(variables)
  note("status", get.status)
  variables.each_key { ENV.delete(_1) }
end
note("refusal", get.body)

ENV["MUSTER_SIDEKIQ_WEB"] = "on"
instance = Sidekiq::Web.new
Sidekiq::Web.use(Stamp, name: "keywords")
Sidekiq::Web.use(Stamp) { "block" }
if Sidekiq::VERSION >= "8"
  Sidekiq::Web.configure { _1.use(Stamp, name: "other") }
  Sidekiq::Web.configure { _1.register(Locks, name: "locks", tab: "Locks", index: "locks") }
else
  instance.use(Stamp, name: "other")
  Sidekiq::Web.register(Locks)
  Sidekiq::Web.tabs["Locks"] = "locks"
end
[Sidekiq::Web, instance].each { note("stamps", *get(app: _1, lint: true)["stamps"].split) }
built = notes("built")
note("tab", get("/locks", "rack.session" => {}).status, get("/nothing").status)
abort "middleware loses its state between requests" unless notes("built") == built
%w[/home /v1/queues].each do |path|
  options = {}
  get(path, "rack.session.options" => options)
  note("saves the session", !options[:skip])
end
note("own page", Muster::Sidekiq.on_redis { get("/images/logo.png").status })

if Sidekiq::VERSION < "8"
  Sidekiq::WebApplication.before { throw :halt, [403, {}, []] }
  abort "the page skips a hook" unless get.body.include?("`before` hooks")
end

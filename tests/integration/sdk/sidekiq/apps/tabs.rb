# frozen_string_literal: true

# Notes how Sidekiq::Web answers for a plugin's tab, for later routes, and for Sidekiq's own routes.
require_relative "jobs"
require "rack"
require "sidekiq/web"

# A plugin with a form that pushes a job, and a path that muster's page also has.
module Timetable
  def self.registered(app)
    ["/timetable", "/timetable/:name", "/queues/:name/timetable", "/errors"].each do |path|
      app.get(path) { erb "<form><%= csrf_tag %>nightly report</form>" }
    end
    app.post("/timetable") { Echo.perform_async(request.params["name"]) }
  end
end

SESSION = {} # rubocop:disable Style/MutableConstant

def ask(line, password: "sesame", site: "same-origin", session: SESSION, **params)
  env = { "HTTP_AUTHORIZATION" => "Basic #{["ada:#{password}"].pack("m0")}",
          "HTTP_SEC_FETCH_SITE" => site, "HTTP_REFERER" => "/timetable",
          "rack.session" => session, params: }
  Rack::MockRequest.new(Sidekiq::Web).request(*line.split, env.compact)
end

def outcome(...)
  response = ask(...)
  response["X-Cascade"] || response.location || response.status
end

def tab = ask("GET /timetable").body
def form = { name: "report", authenticity_token: tab[/authenticity_token' value='(.*?)'/, 1] }

logins = 0
Sidekiq::Web.use(Rack::Auth::Basic) { |_, password| (logins += 1) && password == "sesame" }
Sidekiq::Web.use(Rack::Static, urls: ["/plugin"])
Timetable.registered(Sidekiq::VERSION < "8" ? Sidekiq::WebApplication : Sidekiq::Web::Application)
3.times { Echo.perform_in(900) }

ENV["MUSTER_SIDEKIQ_WEB"] = "on"
note("tab", tab.gsub(/<.*?>/m, " ").split.join(" "))
note("other site", *%w[/timetable /exporter].map { outcome("POST #{_1}", site: "cross-site") })
note("no session", outcome("GET /exporter", session: nil))
note("shared path", ask("GET /errors").body)

ARGV.each do |line|
  ENV["MUSTER_SIDEKIQ_WEB"] = "on"
  params = line.start_with?("POST") ? form : {}
  logins = 0
  note("outcome", line, outcome(line, **params))
  stranger = outcome(line, **params, password: "wrong")
  ENV.delete("MUSTER_SIDEKIQ_WEB")
  note("closed", stranger, outcome(line, **params), logins)
end

# frozen_string_literal: true

# A Rails application with Sidekiq's page behind a constraint and a password.
require "logger"
require "rails"
require "action_controller/railtie"
require_relative "jobs"

# The application has no other files.
class Admin < Rails::Application
  config.root = Dir.pwd
  config.eager_load = false
  config.secret_key_base = "for tests only"
end

Admin.initialize!
Admin.routes.draw do
  require "sidekiq/web"
  Sidekiq::Web.use(Rack::Auth::Basic) { |_user, password| password == "sesame" }
  constraints(->(request) { request.cookies["admin"] }) { mount Sidekiq::Web => "/sidekiq" }
  mount ->(_env) { [204, {}, []] } => "/sidekiq/exporter"
end

Echo.perform_async("now")
Echo.perform_in(3600, "later")
run Admin

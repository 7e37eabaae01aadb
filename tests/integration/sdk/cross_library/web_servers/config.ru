# frozen_string_literal: true

require "logger"
require "rails"
require "action_controller/railtie"
require "active_job/railtie"
require "active_record/railtie"
require "muster-jobs"

class Application < Rails::Application
  config.load_defaults Rails.version.to_f
  config.root = Dir.pwd
  config.eager_load = config.cache_classes = true
  config.secret_key_base = "for tests only"
  config.logger = Logger.new($stderr, level: :warn)
  config.active_job.queue_adapter = :muster
  routes.append { resource :visit }
end
Application.initialize!

class MailJob < ActiveJob::Base; end

class VisitsController < ActionController::Base
  skip_forgery_protection

  def show = render(plain: "welcome")

  def create
    ActiveRecord::Base.transaction { MailJob.perform_later(params[:order]) }
    render plain: "thanks"
  end
end

run Application

# frozen_string_literal: true

require "logger"
require "rails"
require "active_job/railtie"
require "muster"

# The smallest Rails application.
class Shop < Rails::Application
  config.eager_load = false
  config.logger = Logger.new(nil)
  config.active_job.queue_adapter = :muster
end
Shop.initialize!

# Follows a plan with one letter for each run, whose last one repeats: `r` raises what retry_on
# handles, `w` the same with a long wait, and `u` an unrelated error.
class Planned < ActiveJob::Base
  ERRORS = { "r" => IOError, "w" => ZeroDivisionError, "u" => KeyError }.freeze

  retry_on IOError, wait: 0, attempts: 40
  retry_on ZeroDivisionError, wait: 1.hour, attempts: 4

  def perform(plan)
    path = "#{provider_job_id}.runs"
    File.write(path, ".", mode: "a")
    raise ERRORS.fetch(plan[File.size(path) - 1] || plan[-1]), "it broke"
  end
end

# Calls retry_job, with or without an error.
class Manual < ActiveJob::Base
  rescue_from(IOError) { retry_job wait: 1.hour }

  def perform(how) = how == "error" ? raise(IOError, "it broke") : retry_job(wait: 1.hour)
end

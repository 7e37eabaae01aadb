# frozen_string_literal: true

require "rubygems"
require "logger"
require "muster/active_job"

# The action `give_up`: only the handlers of an Active Job get the error of a step.
class GivingUpJob < ActiveJob::Base
  self.logger = Logger.new(nil)

  # The job takes its arguments from the thread, since the run's args are the script.
  def self.attempt(run, work, &give_up)
    Thread.current[:giving_up] = { work:, give_up: }
    attempt = Muster::ActiveJob::Attempt.new(run)
    attempt.instance_variable_get(:@data).merge!("job_class" => name, "arguments" => [])
    attempt.perform
  end

  rescue_from(StandardError) { |error| Thread.current[:giving_up][:give_up].call(error) }

  def perform = Thread.current[:giving_up][:work].call
end

# frozen_string_literal: true

# The application's classes, in one file.
module Shop
  WORD = "old"

  class User < ActiveRecord::Base; end

  # State that would leak from one job to the next without Rails' executor.
  class Current < ActiveSupport::CurrentAttributes
    attribute :user
  end

  # A mailer that delivers into tmp/mails.
  class Mailer < ActionMailer::Base
    def hello(user) = mail(from: "shop@example.org", to: "#{user.name}@example.org", body: "Hello")
  end

  # A job that saves the arguments that it received as its checkpoint.
  class EchoJob < ActiveJob::Base
    queue_as :echoes
    muster_options run_timeout: 2.minutes

    def perform(*args, **named)
      Muster.current_run.save_checkpoint([args.map { _1.try(:name) || _1.inspect }, named.inspect,
                                          I18n.locale.to_s, Time.zone.name, provider_job_id])
      raise Muster::Park # A parked job keeps its checkpoint.
    end
  end

  # A job that fails a given number of times, and creates a user row for each try.
  class FlakyJob < ActiveJob::Base
    muster_options max_attempts: 2, backoff: "fixed:1ms", group_key: ->(name, *) { name }
    retry_on IOError, wait: 0, attempts: 4, jitter: 0
    retry_on ZeroDivisionError, wait: 0, attempts: 2, queue: :echoes
    retry_on RangeError, wait: 1.hour, jitter: 0
    discard_on KeyError

    def perform(name, error, failures)
      User.create!(name:)
      raise error.constantize, "no luck" if User.where(name:).count <= failures
    end
  end

  # Ends a job in a given way, while rescuing an error for which the job has a handler.
  module Ending
    def perform(how, name)
      User.create!(name:)
      raise KeyError, "cause of #{name}"
    rescue KeyError
      how == "handler" ? raise(ZeroDivisionError) : raise_outcome(how, name)
    end

    def raise_outcome(how, name)
      case how
      when "Snooze", "Hold" then raise Muster.const_get(how), 3600
      when "Stopped" then Muster.cancel(Muster.current_run.id) && Muster.current_run.sleep(60)
      when "nested" then EndingJob.perform_now("Snooze", "inner #{name}")
      else raise (Muster.const_defined?(how, false) ? Muster : Object).const_get(how), name
      end
    end
  end

  # A job whose error handlers would match every outcome, directly or through its cause.
  class EndingJob < ActiveJob::Base
    include Ending
    discard_on KeyError, Muster::Park
    retry_on IOError, Muster::Hold, wait: 0, attempts: 2, jitter: 0
    rescue_from(ZeroDivisionError) { raise Muster::Snooze, 3600 }
    rescue_from(TypeError) { raise _1 }
    try(:after_discard) { |job| User.create!(name: "discarded #{job.arguments.last}") }
  end

  # Like EndingJob, but without Active Job.
  class PlainEndingJob
    include Muster::Job
    include Ending
  end

  # A job that reports how its arguments arrive after a retry.
  class LiteralJob < ActiveJob::Base
    retry_on IOError, wait: 0, jitter: 0

    def serialize = super.merge("own" => { 1 => :symbol, at: Date.new(2030, 1, 31) })

    def perform(*args)
      raise IOError if executions == 1

      raise Muster::Park, args.inspect
    end
  end

  # A job that reacts to a stop as a continuation of Rails 8 does.
  class StoppingJob < ActiveJob::Base
    muster_options run_timeout: 0.2, backoff: "fixed:1ms"

    def perform
      return if executions > 1

      sleep 0.01 until queue_adapter.stopping?
      retry_job
    end
  end

  # A job whose failure handler saves what it received as its checkpoint.
  class GuardedJob < ActiveJob::Base
    muster_options max_attempts: 1
    retry_on IOError, wait: 0, attempts: 2, jitter: 0
    retry_on ZeroDivisionError, wait: 0, attempts: 2, queue: :echoes
    retry_on(RangeError, attempts: 1) { nil }
    discard_on KeyError

    on_failure do |failure, user, error:|
      Muster.current_run.save_checkpoint([self.class.name, failure.code, user.name, error,
                                          I18n.locale.to_s, Time.zone.name,
                                          provider_job_id == failure.id])
      raise Muster::Park # A parked job keeps its checkpoint.
    end

    def perform(_user, error:) = raise(error.constantize)
  end

  # A job that inherits the failure handler, and whose queue has a prefix.
  class HeirJob < GuardedJob
    self.queue_name_prefix = "shop"
    queue_as :heirs
  end

  # A job that parks itself with its Active Job ID as the message.
  class IdJob < ActiveJob::Base
    def perform = raise(Muster::Park, job_id)
  end

  # A job with each type of step. It fails once, and creates a user row for each event.
  class OrderJob < ActiveJob::Base
    rescue_from(Exception) { record_event("rescued #{_1.class}") }
    retry_on IOError, wait: 0, attempts: 2, jitter: 0, priority: 8
    after_perform { record_event("after") }
    try(:after_discard) { _1.record_event("discarded") }
    around_perform do |_job, perform|
      perform.call
    rescue IOError
      record_event("around")
      raise
    end

    def record_event(event) = User.create!(name: "#{provider_job_id} #{event}").id

    def perform(user)
      steps = Muster.current_run.steps
      steps.run("charge") { User.transaction { record_event("charge") } }
      steps.run("flaky") { raise IOError if executions == 1 }
      steps.sleep("cool-off", 0.001.seconds)
      steps.sleep("overdue", -1.second)
      steps.call("ship", ShipJob, user, { by: steps.wait("approved", timeout: 1.day) })
    rescue Muster::Halt
      nil
    end
  end

  # The job that OrderJob calls in a step.
  class ShipJob < ActiveJob::Base
    queue_as :echoes

    def perform(user, by:) = user.update!(name: "shipped by #{by}")
  end

  # A job with one step, which goes wrong in a given way.
  class WrongStepJob < ActiveJob::Base
    muster_options max_attempts: 1
    discard_on KeyError

    def perform(how, name)
      steps = Muster.current_run.steps
      case how
      when "transaction" then User.transaction { steps.run(name) { 1 } }
      when "record" then steps.run(name) { User.new }.name
      when "attempts" then steps.run(name, attempts: 1) { raise KeyError }
      else steps.run(name) { raise how.constantize, name }
      end
    end
  end

  # A job that runs into its time limit.
  class SlowJob < ActiveJob::Base
    muster_options run_timeout: 0.1, max_attempts: 1

    def perform = Muster.current_run.sleep(60)
  end

  # A job that is meant to be discarded when it is stopped.
  class OptionalJob < SlowJob
    discard_on Exception
  end

  # A job that returns whether it runs within Rails' executor.
  class PlainJob
    include Muster::Job

    def perform(*)
      [WORD, Rails.application.executor.active?, Current.user].tap { Current.user = "left" }
    end
  end

  FormerGuardedJob = GuardedJob
  FormerPlainJob = PlainJob
  ProxyJob = ActiveSupport::Deprecation::DeprecatedConstantProxy
             .new("Shop::ProxyJob", "::Shop::PlainJob", ActiveSupport::Deprecation.new)
end

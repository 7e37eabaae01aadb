# frozen_string_literal: true

# The application's classes, in one file.
module Shop
  WORD = "old"

  class User < ActiveRecord::Base; end

  # What a request would leave behind without the executor.
  class Current < ActiveSupport::CurrentAttributes
    attribute :user
  end

  # Writes to tmp/mails.
  class Mailer < ActionMailer::Base
    def hello(user) = mail(from: "shop@example.org", to: "#{user.name}@example.org", body: "Hello")
  end

  # Tells what arrives.
  class EchoJob < ActiveJob::Base
    queue_as :echoes
    muster_options run_timeout: 2.minutes

    def perform(*args, **named)
      Muster.current_run.save_checkpoint([args.map { _1.try(:name) || _1.inspect }, named.inspect,
                                          I18n.locale.to_s, Time.zone.name, provider_job_id])
      raise Muster::Park # which keeps the checkpoint
    end
  end

  # Fails as often as it is told to, and leaves a user for each try.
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

  # Does what a continuation of Rails 8 does.
  class StoppingJob < ActiveJob::Base
    muster_options run_timeout: 0.2, backoff: "fixed:1ms"

    def perform
      return if executions > 1

      sleep 0.01 until queue_adapter.stopping?
      retry_job
    end
  end

  # Tells whether it runs within the executor.
  class PlainJob
    include Muster::Job

    def perform(*)
      [WORD, Rails.application.executor.active?, Current.user].tap { Current.user = "left" }
    end
  end
end

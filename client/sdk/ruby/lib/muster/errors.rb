# frozen_string_literal: true

module Muster
  # Something was refused or did not work. `code` is one of muster's error codes.
  class Error < StandardError
    attr_reader :code

    def initialize(message = nil, code: "invalid", worth_waiting: false)
      super(message)
      @code = code
      @worth_waiting = worth_waiting
    end

    # For the library: HTTP::Failure decides this, and the errors that wrap one copy it.
    def worth_waiting? = @worth_waiting
  end

  # A submit was not confirmed. If the job exists, it has this idempotency key.
  class SubmitError < Error
    attr_reader :idempotency_key

    def initialize(reason, idempotency_key:, may_exist: false)
      fate = may_exist ? "may have been stored" : "was not stored"
      super("the job #{fate}: #{reason.message}",
            code: reason.code, worth_waiting: reason.worth_waiting?)
      @idempotency_key = idempotency_key
      @may_exist = may_exist
    end

    def may_exist? = @may_exist
  end

  # Some of many submits were not confirmed. `results` has a Submitted or a SubmitError for each.
  class SubmitManyError < Error
    attr_reader :results

    def self.raise_if_any(results) = results.any?(SubmitError) ? raise(new(results)) : results

    def initialize(results)
      errors = results.grep(SubmitError)
      super("#{errors.size} of #{results.size} submissions failed; " \
            "first error at index #{results.index(errors.first)}: #{errors.first.message}",
            code: errors.first.code, worth_waiting: errors.first.worth_waiting?)
      @results = results
    end
  end

  # A job has no result. `code` is its state: parked, cancelled or expired.
  class JobFailed < Error
    attr_reader :job

    def initialize(job)
      reason = job.error&.fetch(:message, nil)
      super(["job #{job.id} (#{job.kind}) is #{job.state}", *reason].join(": "), code: job.state)
      @job = job
    end
  end

  # A step has failed for good, and raises this in every run. `code` is that of the stored error.
  class StepError < Error
    attr_reader :step, :child

    def initialize(step, code:, message:)
      super("step #{step}: #{message}", code:)
      @step = step
      found = /\Ajob (?<id>\w+) failed with (?<code>.*?): (?<message>.*)/m.match(message)
      @child = JobFailure.new(found.named_captures) if found && code == "child_failed"
    end

    # Raise this to park the job at once, since each retry would get the same error.
    def to_park = Park.new(message, code:)
  end

  # Stands for the value of a step that could not be stored. Reading it parks the job.
  class Unstored
    def initialize(row)
      @why = "step #{row[:name]}: the return value was not stored: #{row[:error][:message]}"
    end

    def inspect = "[#{@why}]"
    def respond_to_missing?(*) = false
    def method_missing(*) = raise(Park.new(@why, code: "invalid_step"))
    %i[== to_s to_str to_json as_json present? blank? presence try deconstruct_keys]
      .each { alias_method _1, :method_missing }
  end

  # Raised by a job to end its attempt in a certain way. A plain `rescue` lets it pass.
  class Outcome < Exception; end # rubocop:disable Lint/InheritException

  # The worker has asked the job to stop.
  class Stopped < Outcome; end

  # A step leaves the handler with this. Rescuing it does not change how the run ends.
  class Halt < Outcome; end

  # The job is no longer wanted, and ends as cancelled.
  class Discard < Outcome
    def answer = { discard: true }
  end

  # Retrying cannot help: the job is parked for somebody to retry or delete.
  class Park < Outcome
    attr_reader :code

    def initialize(message = "parked by the job", code: nil)
      super(message)
      @code = code.to_s.empty? ? "parked" : code.to_s
    end

    # The exception that error trackers get for this Park.
    def failure = self
  end

  # Run again after the delay, or the base delay of the backoff. This is no failure.
  class Snooze < Outcome
    attr_reader :answer

    def initialize(delay = nil)
      @answer = { snooze: delay ? Options.to_ms_text(delay, "the Snooze delay") : true }
      super("the job will run again later")
    end
  end

  # Ends a run whose step has to wait, or whose process is draining.
  class Pause < Snooze
    def initialize(answer)
      super()
      @answer = answer
    end
  end

  # Snoozes the job, and starts no other job of `scope` during the delay. For a job without a group,
  # the scope :group means its kind.
  class Hold < Outcome
    attr_reader :answer

    def initialize(delay, scope: :group)
      unless %w[group kind queue].include?(scope.to_s)
        raise Error, "the Hold scope must be :group, :kind or :queue, got #{scope.inspect}"
      end

      @answer = { hold: Options.to_ms_text(delay, "the Hold delay") }
      @answer[:scope] = scope unless scope.to_s == "group"
      super("similar jobs will be put on hold for #{@answer[:hold]}")
    end
  end
end

# frozen_string_literal: true

require "active_job"
require "active_support/time"
require "muster"
require_relative "active_job/autoloads"
require_relative "active_job/foreign_settings"
require_relative "active_job/literals"
require_relative "active_job/envelope"
require_relative "active_job/attempt"
require_relative "../active_job/queue_adapters/muster_adapter"

module Muster
  # What Active Job's classes gain: `muster_options`, and muster's options in `set`.
  module ActiveJob
    SET_OPTIONS = [*Options::TYPES.keys, :sql].difference(%i[queue priority]).freeze

    # Turns off Rails's own wait for the commit, which checks nothing beforehand, ignores the
    # options `after_commit` and `sql`, and drops the job if a record's after_commit raises.
    # @api private
    module SkipCommitWait
      def enqueue_after_transaction_commit = super.then { _1 && muster_adapter? ? false : _1 }
    end

    # The methods of a job's class.
    module ClassMethods
      include SkipCommitWait
      include OnFailure

      # Sets options for this class and its subclasses.
      def muster_options(queue: nil, priority: nil, **options)
        queue_as(queue) if queue
        queue_with_priority(priority) if priority
        self.muster_defaults = muster_defaults.merge(Options.normalize(options))
      end

      def muster_adapter? = queue_adapter.is_a?(::ActiveJob::QueueAdapters::MusterAdapter)
      def muster_kind = name
      def muster_queue(queue = nil) = queue ? queue_name_from_part(queue) : new.queue_name

      # Builds the job for a schedule or a step, without the ID and the time of a single submit. A
      # last argument whose keys are symbols becomes keywords.
      def muster_submission(args, queue: nil, priority: nil, **options)
        args = [args] unless args.is_a?(Array)
        keywords = args.last.is_a?(Hash) && args.last.any? && args.last.keys.all?(Symbol)
        job = keywords ? new(*args[...-1], **args.last) : new(*args)
        job.queue_name = muster_queue(queue) if queue
        job.priority = priority if priority
        data = job.serialize.except(*Envelope::PER_SUBMIT_FIELDS)
        Envelope.build_submission(data, **job.muster_options, **options)
      end

      # Lets a job's class opt out of waiting for the commit. The value on ActiveJob::Base is
      # ignored, since Rails and the application set their default there.
      def enqueue_after_transaction_commit=(value)
        super
        singleton_class.prepend(SkipCommitWait) # before Rails 8, `super` defines a new reader
        muster_options(after_commit: !(value in false | :never)) unless equal?(::ActiveJob::Base)
      end
    end

    # The methods of a job. It has no constants, since they would hide the application's own.
    module InstanceMethods
      def self.prepended(base)
        base.class_attribute(:muster_defaults, default: {})
        unless base.respond_to?(:enqueue_after_transaction_commit) # before Rails 7.2
          base.class_attribute(:enqueue_after_transaction_commit, instance_accessor: false)
        end
        base.singleton_class.prepend(ClassMethods)
        # This callback runs inside of Rails's instrumentation, and outside of the application's.
        base.around_perform { |job, perform| Attempt.call_and_swallow_pause(job, &perform) }
      end

      # Both methods are overridden, since the version of Rails decides which gets `set`'s options.
      def enqueue(options = {}) = super(muster_remember_options(options))
      def set(options = {}) = super(muster_remember_options(options))

      # Keeps outcomes such as Park from `retry_on`, `discard_on` and `rescue_from`, which would
      # match the error that caused them. Those that run the job again are raised here, so that
      # `after_discard` is not called. After an interrupt, no handler runs.
      def rescue_with_handler(error)
        Muster.current_run&.raise_if_interrupted
        case error
        when Park, Discard then nil
        when Snooze, Hold, Halt then raise error
        when Stopped then handler_for_rescue(error) ? super : raise(error)
        else super
        end
      end

      # Settles the job's steps between `perform` and the application's callbacks. The callbacks
      # must see a step's own error, and must not think that `perform` is done if it rescued Halt.
      def run_callbacks(kind, *, &action)
        kind == :perform ? super { Attempt.call_and_raise_ending(self, &action) } : super
      end

      # The options for a submit of this job. Lambdas for keys get the job's arguments.
      def muster_options
        muster_defaults.merge(@muster_options.to_h).to_h do |name, value|
          callable = Options.key_option?(name) && value.respond_to?(:call)
          [name, callable ? value.call(*arguments) : value]
        end
      end

      private

      def muster_remember_options(options)
        @muster_options = @muster_options.to_h.merge(options.slice(*SET_OPTIONS))
        options
      end
    end

    class << self
      # Lets this process run all jobs whose classes are loaded or have an `autoload`.
      def register
        Autoloads.load_jobs
        mailers = defined?(::ActionMailer) ? ::ActionMailer::Base.descendants.select(&:name) : []
        mail_queues = mailers.flat_map { queues_of(_1.delivery_job, _1.name) }
        common = queues_of(::ActiveJob::Base) | mail_queues
        jobs = ::ActiveJob::Base.descendants.select(&:name)
        jobs.each do |job|
          queue = queues_of(job) | common
          Muster.register(job.name, queue:) { |_args, run| Attempt.new(run).perform }
          next unless job.muster_failure_kind

          Muster.register(job.muster_failure_kind, queue:) { |_args, run| run_failure_handler(run) }
        end
        ForeignSettings.warn_of(jobs)
      end

      private

      # Runs the `on_failure` block. Neither callbacks nor `retry_on` apply to it.
      def run_failure_handler(run)
        failure = JobFailure.parse(run.meta)
        data = Envelope.job_data_for_run(run, run.kind.delete_suffix(OnFailure::SUFFIX), failure.id)
        job = ::ActiveJob::Base.deserialize(Literals.decode(data))
        job.send(:deserialize_arguments_if_needed)
        I18n.with_locale(job.locale) do
          Time.use_zone(job.timezone) { job.muster_on_failure(failure, *job.arguments) }
        end
        nil
      end

      def queues_of(job, *arguments)
        [job.new(*arguments).queue_name].grep(Options::NAME)
      rescue StandardError
        [] # the queue depends on the arguments, so only --queue can name it
      end
    end
  end
end

ActiveSupport.on_load(:active_job) { prepend Muster::ActiveJob::InstanceMethods }

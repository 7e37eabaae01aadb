# frozen_string_literal: true

module Muster
  # Makes a class a kind of job. Its name is the kind, and the arguments of `perform` are the args.
  #
  #   class WelcomeJob
  #     include Muster::Job
  #     muster_options queue: "mail", max_attempts: 5
  #
  #     def perform(user_id) = ...
  #   end
  module Job
    # Submits jobs of one class with certain options.
    class Submitter
      ALIASES = { wait: :delay, wait_until: :at }.freeze

      def initialize(kind, options)
        @kind = kind
        @options = options
      end

      def set(**options)
        return self if options.empty?

        Submitter.new(@kind, @options.merge(options.transform_keys(ALIASES)))
      end

      # Returns a Submitted. The `perform_` methods return only IDs, or nil if there is none yet.
      def submit(*args) = Muster.submit(@kind, check_args(args, "args"), **@options)
      def perform_async(*args) = submit(*args)&.id_if_stored

      def perform_bulk(lists)
        lists = lists.each_with_index.map { |args, i| check_args(args, "args[#{i}]") }
        Muster.submit_many(@kind, lists, **@options).map(&:id_if_stored)
      end

      # Submits a job for later. As in Sidekiq, this and `perform_at` take a time or a delay, and a
      # number from 1e9 on is a Unix time.
      def perform_in(time, *args)
        delay = time.is_a?(String) || (time.is_a?(Numeric) && time.to_f < 1e9)
        time = 0 if time.is_a?(Numeric) && time.to_f.negative?
        set(delay: nil, at: nil, (delay ? :delay : :at) => time).perform_async(*args)
      end
      alias perform_at perform_in

      private

      # Checks the args, and refuses symbol keys, which would reach `perform` as strings.
      def check_args(args, name)
        raise Error, "#{@kind}: #{name} must be an array of arguments" unless args.is_a?(Array)

        Values::Checked.new(Values.check(args, "#{@kind}: #{name}", symbol_keys: false))
      end
    end

    # The methods of a job's class.
    module ClassMethods
      include OnFailure

      # Sets options for this class and its subclasses, and returns all that it has.
      # `kind` replaces the name of this class.
      def muster_options(kind: nil, **options)
        @muster_kind = Options.to_name(kind, "the job kind") if kind
        @muster_options = { **@muster_options.to_h, **Options.normalize(options) } if options.any?
        muster_register if kind || options.any?
        inherited = superclass.include?(Job) ? superclass.muster_options : {}
        inherited.merge(@muster_options.to_h)
      end

      def muster_kind = @muster_kind || name
      def muster_queue(queue = nil) = queue || muster_options.fetch(:queue, "default")
      def set(**options) = Submitter.new(muster_kind, muster_options).set(**options)
      def submit(...) = set.submit(...)
      def perform_async(...) = set.perform_async(...)
      def perform_bulk(...) = set.perform_bulk(...)
      def perform_in(...) = set.perform_in(...)
      def perform_at(...) = set.perform_at(...)

      # Builds the job for a schedule or a step.
      def muster_submission(args, **options)
        Submission.new(muster_kind, Values.check(args, "args", symbol_keys: false),
                       muster_options.merge(options))
      end

      private

      def inherited(subclass)
        super
        subclass.send(:muster_register)
      end

      def muster_register
        subclasses.each { _1.send(:muster_register) } if method_defined?(:muster_on_failure)
        return unless muster_kind

        Muster.register(muster_kind, queue: muster_queue) { new.perform(*Job.arguments_of(_1)) }
        return unless muster_failure_kind

        Muster.register(muster_failure_kind, queue: muster_queue) do |args, run|
          new.muster_on_failure(JobFailure.parse(run.meta), *Job.arguments_of(args))
        end
      end
    end

    # The arguments for `perform`. Schedules and other languages may send something other than an
    # array, and a job may date from when its class was a Sidekiq job.
    def self.arguments_of(args)
      return args if args.is_a?(Array)
      return args["args"] if from_sidekiq?(args)

      args.nil? || args == {} ? [] : [args]
    end

    def self.from_sidekiq?(args)
      args.is_a?(Hash) && args["sidekiq"].is_a?(Hash) && args["args"].is_a?(Array)
    end

    def self.included(base)
      base.extend(ClassMethods).send(:muster_register) if base.is_a?(Class)
    end

    def current_run = Muster.current_run
    def jid = current_run&.id
    def logger = Muster.logger
  end
end

# frozen_string_literal: true

module Muster
  # A job on its way to muster. Its args are copied at once; hooks may still change its options.
  class Submission
    # Checked args as JSON text, which is parsed only if a caller asks for `args`.
    # @api private
    Encoded = Struct.new(:json)

    attr_reader :kind, :json, :options, :sql, :spool, :number
    attr_accessor :on_stored
    # If true, the job loses an expiry that comes before it is due, instead of being refused.
    # @api private
    attr_accessor :must_run

    # Yields each run of submissions that agree in `attribute`, and joins the block's results.
    def self.map_runs(all, attribute, &block)
      return yield(all) if all.size == 1 # an Enumerator is costly

      runs = all.chunk_while { |left, right| left.send(attribute).equal?(right.send(attribute)) }
      runs.flat_map(&block)
    end

    # `index` is the job's place among many that share these options.
    def initialize(kind, args, options = {}, index = nil)
      @kind = Options.to_name(kind, "the job kind")
      @json = encode_args(args, index)
      @awaited = []

      @options = { **options }
      options.each do |name, value|
        @options[name] = resolve_key(value) if Options.key_option?(name)
      end
      number_shared_key(options[:idempotency_key], index) if index
    end

    def args = @args ||= JSON.parse(json)

    # Checks the options, after which they no longer change.
    def finalize_options
      options[:on_failure] = "#{kind}#{OnFailure::SUFFIX}" if options[:on_failure] == true
      checked = Options.normalize(options)
      checked.delete(:on_failure) unless checked[:on_failure]
      checked.delete(:expires_in) if must_run && Expiry.outlasting_option(checked)

      @sql = checked.delete(:sql)
      @spool = checked.delete(:spool) { Muster.config.spool }
      @after_commit = checked.delete(:after_commit) != false
      @options = checked.freeze

      @number = Thread.current[:muster_submits].to_i + 1
      Thread.current[:muster_submits] = @number
    end

    # @api private
    def drop_expiry = @options = options.merge(expires_in: "none").freeze

    def use_sql(sql, may_wait:)
      @sql = sql
      @may_wait = may_wait
    end

    def may_wait? = !sql || @may_wait
    def after_commit? = @after_commit && may_wait?

    # Holds the submission back until `scope` has ended: a `bulk` or a transaction.
    def await(scope) = @awaited << scope
    # Whether a `bulk` or a transaction still holds the submission back.
    def waiting? = @awaited.any?

    # Ends the wait for `scope`. Returns true if that was the last one to wait for.
    def release(scope)
      return unless @awaited.delete(scope)

      !waiting?
    end

    # The args are JSON already, so they are spliced in before the closing brace.
    def to_json_line(changes)
      head = JSON.generate({ kind:, **options, **changes }).chop
      %(#{head},"args":#{json}})
    end

    private

    def encode_args(args, index)
      return args.json if args.is_a?(Encoded)

      @args = args.is_a?(Values::Checked) ? args.value : check_args(args, index)
      JSON.generate(@args)
    end

    def check_args(args, index)
      label = index ? "#{kind}: args[#{index}]" : "#{kind}: args"
      Values.check(args, label)
    end

    # Jobs that were given one idempotency key get KEY/1, KEY/2 and so on.
    def number_shared_key(key, index)
      return if !key || key.respond_to?(:call)

      Options.normalize(idempotency_key: key) # raises if the key is invalid
      @options[:idempotency_key] = "#{key}/#{index + 1}"
    end

    def resolve_key(value)
      return value unless value.respond_to?(:call)

      args.is_a?(Array) ? value.call(*args) : value.call(args)
    end
  end

  # A job that muster has stored. In a transaction, it has only its idempotency key.
  Submitted = Struct.new(:id, :idempotency_key, :duplicate, :watch_token, :batch_watch_token,
                         keyword_init: true) do
    alias_method :duplicate?, :duplicate

    def spooled? = false
    def id_if_stored = self[:id]

    def result(timeout: nil)
      return Muster.result(id, timeout:) if id

      raise Error.new("a job submitted through SQL has no ID; " \
                      "submit it with `sql: false` to wait for its result", code: "wrong_state")
    end
  end

  # A job that waits in the spool. It has only its idempotency key.
  # @api private
  class Spooled < Submitted
    def spooled? = true

    def id
      raise Error.new("the job was saved to the spool and has no ID yet; " \
                      "submit it with `spool: false` if you need one", code: "spooled")
    end
    alias watch_token id
    alias batch_watch_token id
  end

  SpoolStatus = Struct.new(:files, :bytes, :oldest_age_s, :refused)

  # A job as muster has stored it. `error`, `progress`, attempts and steps have symbols as keys.
  JobInfo = Struct.new(:id, :kind, :queue, :state, :args, :result, :error, :progress, :checkpoint,
                       :failures, :attempts, :group_key, :unique_key, :batch, :after, :meta,
                       :created_at, :run_at, :started_at, :finished_at, :ordered, :steps,
                       :priority, keyword_init: true) do
    # A parked job counts as ended: nothing happens to it until somebody retries it.
    def ended? = !%w[scheduled ready running].include?(state)

    def result!
      raise JobFailed, self unless state == "completed"

      Values.check_result_stored(result, id)
    end
  end

  QUEUE_COUNTS = %i[ready running scheduled parked completed cancelled expired blocked].freeze
  # `blocked` jobs wait for their group or for batches; they are in no other count.
  QueueInfo = Struct.new(:queue, :paused, :ready, :running, :scheduled, :parked, :completed,
                         :cancelled, :expired, :oldest_waiting_s, :blocked, keyword_init: true)

  BatchInfo = Struct.new(:name, :state, :members, # rubocop:disable Lint/StructNewOverride
                         :pending, :parked, :completed, :lost, keyword_init: true)

  # A result that a batch has kept. One that is missing raises only when it is read.
  class BatchResult < Struct.new(:id, :queue, :result, keyword_init: true) # rubocop:disable Style/StructInheritance
    def result = Values.check_result_stored(super, id)
  end
end

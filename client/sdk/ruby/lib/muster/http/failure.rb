# frozen_string_literal: true

module Muster
  class HTTP
    # What a failed request means for its jobs. proto/vectors/submit_answers.txt has the rules.
    # @api private
    class Failure < Error
      # muster will never take the job.
      REFUSED = %w[invalid too_big key_conflict batch_ended batch_cycle batch_conflict
                   too_few_members].freeze
      # A limit or the token forbids the job, and the application should learn that at once.
      FORBIDDEN = %w[denied too_many_lanes queue_full].freeze
      PERMANENT = (REFUSED + FORBIDDEN).freeze
      # muster may take this job later, and others now.
      HELD = (FORBIDDEN + %w[parked_full shard_away unknown_field unknown_type]).freeze
      OUTAGE = %w[unreachable no_broker handshake disk_reserve disk_full].freeze
      # muster web gives these three without asking a broker.
      FROM_BROKER = (REFUSED + HELD - %w[invalid too_big denied]).freeze
      # The broker does not understand what muster web has asked of it.
      PROTOCOL_CODES = %w[unknown_type unknown_field version malformed].freeze
      WRONG_TOKEN_OR_HOST = [401, 421].freeze
      TRY_LATER = [408, 429].freeze
      BAD_GATEWAY = 502 # some firewalls refuse a body with 500 or 501
      # The part of muster's message that says whether one request stored the job. It is removed,
      # because a SubmitError says that about all tries together.
      STORED_CLAUSE = /\Athe job was not stored: |; the job (was not|may have been) stored.*/

      # The request is retried if it is `temporary`, and may have taken effect if it is `in_doubt`.
      # `status` is nil unless muster web itself has answered.
      attr_reader :temporary, :in_doubt, :status
      attr_writer :held

      # For an error that muster web has reported.
      def self.from_error(code, message, status: 500)
        may_spool = status >= 500 && !PERMANENT.include?(code)
        temporary = may_spool && code != "parked_full" # that needs an operator
        held = HELD.include?(code) && !WRONG_TOKEN_OR_HOST.include?(status)
        in_doubt = code == "timeout"

        reason = message.sub(STORED_CLAUSE, "")
        new(reason, code:, temporary:, in_doubt:, may_spool:, held:, status:)
      end

      # For an answer that is not muster web's, such as a proxy's error page.
      def self.bad_answer(url, status)
        in_doubt = !status.between?(300, 499)
        try_later = TRY_LATER.include?(status)
        temporary = in_doubt || try_later
        held = status < BAD_GATEWAY && !try_later

        message = "unexpected response from #{url} (status #{status}); " \
                  "check that the URL points to muster web"
        new(message, code: "bad_answer", temporary:, in_doubt:, held:)
      end

      def initialize(message, code:, temporary:, in_doubt:, may_spool: true, held: false,
                     status: nil)
        super(message, code:)
        @temporary = temporary
        @in_doubt = in_doubt
        @may_spool = may_spool
        @held = held
        @status = status
      end

      # The error that the application sees.
      def to_error = Error.new(message, code:, worth_waiting: worth_waiting?)

      # A step's call retries without a time limit, so it must not wait out a protocol error.
      def worth_waiting? = temporary && !PROTOCOL_CODES.include?(code)

      # Whether a spooled job waits while others pass it.
      def held? = @held
      def may_spool? = @may_spool
      def refused? = REFUSED.include?(code)
      def concerns_all_jobs? = !held? && !refused?
      def outage? = in_doubt || OUTAGE.include?(code)
      def ends_outage? = FROM_BROKER.include?(code)
      def from_proxy? = code == "bad_answer"
      def shard_away? = code == "shard_away"
      def unsent? = code == "unreachable" && !in_doubt
    end
  end
end

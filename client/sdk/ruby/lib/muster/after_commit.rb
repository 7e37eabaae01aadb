# frozen_string_literal: true

module Muster
  # Submissions that wait for the commit of one database. Active Record treats this like a record
  # that was saved in the transaction, so savepoints work, in every version of Rails. A rollback
  # needs no action: what is never released is never sent.
  class AfterCommit
    # The submissions that are known to share the fate of a transaction, and so can share a request.
    BY_TRANSACTION = ObjectSpace::WeakMap.new
    PQTRANS_INERROR = 3 # of libpq
    # @api private
    Signal = Class.new(Submission) # waits as a job does; its args are those of `send_signal`

    # Active Record's connection pools, of the default handler and of the current one.
    # With legacy_connection_handling, `connected_to(role:)` swaps the handler.
    def self.pools
      base = ::ActiveRecord::Base
      handlers = [base.default_connection_handler, base.connection_handler].uniq
      handlers.flat_map do |handler|
        pools = handler.try(:each_connection_pool) # older versions of Rails lack it
        pools ? pools.to_a : handler.all_connection_pools
      end
    end

    # This thread's connections that are in a transaction. A test's own transaction does not count,
    # since it is not joinable.
    def self.open_connections
      connections = pools.filter_map(&:active_connection?).uniq
      connections.select { |connection| connection.current_transaction.joinable? }
    end

    # Makes submissions wait for all open transactions, unless the block returns a refusal.
    # Returns the refusals, by submission.
    def self.defer(submissions)
      connections = open_connections
      return {} if connections.empty?

      waiting = submissions.select(&:after_commit?)
      refusals = waiting.to_h { |submission| [submission, yield(submission)] }.compact
      accepted = waiting - refusals.keys
      connections.each { |connection| new(connection, accepted) }
      refusals
    end

    # Returns whether the signal now waits for a commit.
    def self.defer_signal(id, name, value, after_commit)
      return false if open_connections.empty?

      warn_of_early_signal(name) if after_commit.nil? && !@warned
      return false unless after_commit

      Muster.client.job_path(id) # refuses a wrong ID while a rollback is still possible
      signal = Signal.new("signal", [id, name, value], { after_commit: })
      signal.finalize_options
      open_connections.each { |connection| new(connection, [signal]) }
      true
    end

    def self.warn_of_early_signal(name)
      @warned = true
      warn "muster: signal #{name} was sent inside a transaction, so the job may resume before " \
           "the transaction commits, or even if it rolls back; pass `after_commit: true` to wait " \
           "for the commit, or `after_commit: false` to silence this warning (shown only once)"
    end

    def initialize(connection, submissions)
      @connection = connection
      @submissions = submissions
      submissions.each { |submission| submission.await(connection) }
      add_to_transaction_peers
      connection.add_transaction_record(self)
    end

    # When a savepoint is released, its submissions join the transaction around it.
    def before_committed! = add_to_transaction_peers

    # Sends the submissions, even if another record's callback has raised: the data is committed.
    def committed!(**)
      return if @aborted

      submissions = @peers.slice!(0..).sort_by(&:number) # leaves none for the other records
      signals, jobs = submissions.partition { |submission| submission.is_a?(Signal) }
      Muster.release(jobs, @connection)
    ensure
      send_signals(signals) if signals
    end

    def rolledback!(**) = nil
    def trigger_transactional_callbacks? = true

    private

    # A signal that is refused must not keep the others from being sent.
    def send_signals(signals)
      due = signals.select { |signal| signal.release(@connection) }
      errors = []
      due.each do |signal|
        id, name, value = JSON.parse(signal.json)
        Muster.send_signal(id, name, value, after_commit: false)
      rescue Error => e
        errors << e
      end
      raise errors.first if errors.any?
    end

    def add_to_transaction_peers
      transaction = @connection.current_transaction
      @peers = BY_TRANSACTION[transaction]
      unless @peers
        @peers = []
        BY_TRANSACTION[transaction] = @peers
      end

      @peers.concat(@submissions)
      @aborted = postgres_transaction_aborted?
    end

    # Whether the transaction will be rolled back in spite of COMMIT. PostgreSQL does that after an
    # error that the application has rescued, and Rails takes it for a commit.
    def postgres_transaction_aborted?
      @connection.adapter_name.start_with?("Post") &&
        @connection.raw_connection.try(:transaction_status) == PQTRANS_INERROR
    end
  end
end

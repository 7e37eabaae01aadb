# frozen_string_literal: true

module Muster
  # Submissions that wait for the commit of one database. Active Record treats this like a record
  # that was saved in the transaction, so savepoints work, in every version of Rails. A rollback
  # needs no action: what is never released is never sent.
  class AfterCommit
    # The submissions that are known to share the fate of a transaction, and so can share a request.
    BY_TRANSACTION = ObjectSpace::WeakMap.new
    PQTRANS_INERROR = 3 # of libpq
    Signal = Class.new(Submission) # waits as a job does; its args are those of `send_signal`

    # Active Record's connection pools, of the default handler and of the current one.
    # With legacy_connection_handling, `connected_to(role:)` swaps the handler.
    def self.pools
      base = ::ActiveRecord::Base
      handlers = [base.default_connection_handler, base.connection_handler].uniq
      handlers.flat_map { _1.try(:each_connection_pool)&.to_a || _1.all_connection_pools }
    end

    # This thread's connections that are in a transaction. A test's own transaction does not count,
    # since it is not joinable.
    def self.open_connections
      pools.filter_map(&:active_connection?).uniq.select { _1.current_transaction.joinable? }
    end

    # Makes submissions wait for all open transactions, unless the block returns a refusal.
    # Returns the refusals, by submission.
    def self.defer(submissions)
      return {} if (connections = open_connections).empty?

      waiting = submissions.select(&:after_commit?)
      refusals = waiting.to_h { [_1, yield(_1)] }.compact
      connections.each { new(_1, waiting - refusals.keys) }
      refusals
    end

    # Returns whether the signal now waits for a commit.
    def self.defer_signal(id, name, value, after_commit)
      return false if open_connections.empty?

      warn_of_early_signal(name) if after_commit.nil? && !@warned
      return false unless after_commit

      Muster.client.job_path(id) # refuses a wrong ID while a rollback is still possible
      signal = Signal.new("signal", [id, name, value], { after_commit: }).tap(&:finalize_options)
      open_connections.each { new(_1, [signal]) }
      true
    end

    def self.warn_of_early_signal(name)
      @warned = true
      warn "muster: the signal #{name} is sent before its transaction commits; pass " \
           "after_commit: true to wait for that, or false. This is said only once."
    end

    def initialize(connection, submissions)
      @connection = connection
      @submissions = submissions.each { _1.await(connection) }
      add_to_transaction_peers
      connection.add_transaction_record(self)
    end

    # When a savepoint is released, its submissions join the transaction around it.
    def before_committed! = add_to_transaction_peers

    # Sends the submissions, even if another record's callback has raised: the data is committed.
    def committed!(**)
      return if @aborted

      signals, jobs = @peers.slice!(0..).sort_by(&:number).partition { _1.is_a?(Signal) }
      Muster.release(jobs, @connection)
    ensure
      send_signals(signals.select { _1.release(@connection) }) if signals
    end

    def rolledback!(**) = nil
    def trigger_transactional_callbacks? = true

    private

    # A signal that is refused must not keep the others from being sent.
    def send_signals(signals)
      outcomes = signals.map do |signal|
        Muster.send_signal(*JSON.parse(signal.json), after_commit: false)
      rescue Error => e
        e
      end
      raise outcomes.grep(Error).first if outcomes.any?(Error)
    end

    def add_to_transaction_peers
      @peers = (BY_TRANSACTION[@connection.current_transaction] ||= []).concat(@submissions)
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

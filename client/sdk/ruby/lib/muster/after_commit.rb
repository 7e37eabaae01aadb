# frozen_string_literal: true

module Muster
  # Submits that wait for the commit of an Active Record transaction. The transaction treats this
  # like a record that was saved in it, so savepoints work, in every version of Rails.
  class AfterCommit
    # Takes the place of Muster.store.
    module Store
      private

      def store(submissions)
        return super unless (connection = AfterCommit.open_connection)

        inside, later = submissions.partition(&:sql)
        connection.add_transaction_record(AfterCommit.new(connection, later) { store(_1) })
        super(inside)
      end
    end

    # One of this thread's that is in a transaction. That around a test is not joinable.
    def self.open_connection
      handler = ::ActiveRecord::Base.connection_handler
      pools = handler.try(:each_connection_pool) || handler.all_connection_pools
      pools.filter_map(&:active_connection?).find { _1.current_transaction.joinable? }
    end

    def initialize(connection, submissions, &store)
      @connection = connection
      @submissions = submissions
      @store = store
    end

    # Every record hears this before any hears of the commit, so the first one can send for all.
    def before_committed! = (committing[@connection] ||= []).concat(@submissions)

    # Also if another record's callback has raised, since the data is committed. If another
    # database's transaction is still open, the submits go on to wait for that.
    def committed!(**)
      submissions = committing.delete(@connection)
      SubmitManyError.check(@store.call(submissions)) if submissions
    end

    def rolledback!(**) = committing.delete(@connection)
    def trigger_transactional_callbacks? = true

    private

    def committing = Thread.current[:muster_committing] ||= {}.compare_by_identity
  end
end

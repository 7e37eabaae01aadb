# frozen_string_literal: true

require_relative "after_commit"

module Muster
  # With `config.sql_database`, this is the `sql` of submits: it runs their statements on Active
  # Record's own connection.
  # @api private
  module Database
    NOT_SET_UP = %w[PG::InvalidSchemaName PG::UndefinedFunction PG::InsufficientPrivilege].freeze
    ADDRESS = %i[adapter host port database].freeze
    LOCK = Mutex.new

    # Connects to the database if none of the application's classes has yet.
    class Record < ::ActiveRecord::Base
      self.abstract_class = true
    end

    class << self
      # Takes the submissions that can go through SQL. Outside of this database's transactions,
      # they still wait for a `bulk` and for the transactions of other databases.
      def adopt(submissions)
        chosen = submissions.select { _1.sql.nil? && _1.after_commit? && !needs_broker?(_1) }
        return if chosen.empty?

        may_wait = !in_transaction?(pool)
        chosen.each { check(_1) }.each { _1.use_sql(self, may_wait:) }
      end

      # Unlike the `select_` methods, `exec_query` is never answered from the query cache.
      def call(statement, values)
        values.first.define_singleton_method(:inspect) { "[FILTERED]" } # keeps args out of the log
        pool.with_connection { _1.exec_query(statement, "Muster", values) }
      rescue ::ActiveRecord::StatementInvalid => e
        raise unless NOT_SET_UP.include?(e.cause.class.name)

        raise Error, "cannot submit to sql_database #{Muster.config.sql_database.inspect}: " \
                     "#{e.cause.result.error_field(::PG::PG_DIAG_MESSAGE_PRIMARY)}; " \
                     "run `musterd --migrate` on that database, " \
                     "and give your database role access with `GRANT USAGE ON SCHEMA muster`"
      end

      private

      # A batch may end when a handler returns, so the broker must have its members by then.
      def needs_broker?(job) = Muster.worker? && job.options.slice(:batch, :after).any?

      # An error in SQL would abort the transaction.
      def check(job)
        OptionRules.check(job.options)
        return unless job.to_json_line({}).match?(/(?<!\\)(\\\\)*\\u0000/)

        raise Error, "#{job.kind}: the job contains a NUL character, which PostgreSQL cannot store"
      rescue Error => e
        raise SubmitError.new(e, idempotency_key: job.options[:idempotency_key])
      end

      def in_transaction?(pool) = pool.active_connection?&.transaction_open?

      # The database's pool, whatever the current role and shard are. Active Record has one for each
      # class that connects to it, and calls any that was made from a URL or a Hash "primary".
      def pool
        name = Muster.config.sql_database.to_s
        wanted = identity(find_config(name))
        LOCK.synchronize do
          pools = AfterCommit.pools.select { identity(_1.db_config) == wanted }
          pools.find { in_transaction?(_1) } || pools.first ||
            Record.establish_connection(name.to_sym)
        end
      end

      def identity(config) = [config.name, *config.configuration_hash.values_at(*ADDRESS)].join(" ")

      def find_config(name)
        config = ::ActiveRecord::Base.configurations.configs_for(name:)
        return config if config&.adapter&.match?("postg")

        raise Error, "sql_database must name the database.yml entry (such as :primary) " \
                     "for the PostgreSQL database that stores muster's jobs, got #{name.inspect}"
      end
    end
  end
end

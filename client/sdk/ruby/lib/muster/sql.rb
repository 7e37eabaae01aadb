# frozen_string_literal: true

module Muster
  # Submits within the application's PostgreSQL transaction, with muster.submit().
  # @api private
  module SQL
    CASTS = { number: "int4", flag: "boolean", duration: "interval", time: "timestamptz" }.freeze
    JOBS_PER_STATEMENT = 1000

    class << self
      # Jobs that set the same options share a statement, whose only parameter is their JSON.
      def submit(submissions)
        statements = submissions.each_slice(JOBS_PER_STATEMENT).flat_map do |slice|
          slice.chunk { |job| job.options.keys | [:idempotency_key] }.to_a
        end
        statements.flat_map { |option_names, jobs| execute(option_names, jobs) }
      end

      private

      def execute(option_names, jobs)
        keys = jobs.map { |job| job.options[:idempotency_key] || SecureRandom.uuid }
        rows = jobs.zip(keys).map do |job, key|
          job.to_json_line(idempotency_key: key, **durations_as_intervals(job))
        end

        statement = build_statement(option_names)
        json = "[#{rows.join(",")}]"
        jobs.first.sql.call(statement, [json])
        keys.map { |key| Submitted.new(idempotency_key: key) }
      end

      def durations_as_intervals(submission)
        durations = submission.options.select { |name, _| Options::TYPES[name] == :duration }
        durations.transform_values { |milliseconds| "#{milliseconds.to_i / 1000.0} s" }
      end

      def build_statement(names)
        options = names.map { |name| "#{name} => #{option_expression(name)}" }.join(", ")
        "SELECT muster.submit(job->>'kind', job->'args', #{options}) " \
          "FROM jsonb_array_elements($1::text::jsonb) AS job"
      end

      def option_expression(name)
        return "ARRAY(SELECT jsonb_array_elements_text(job->'after'))" if name == :after

        type = CASTS.fetch(Options::TYPES[name], "text")
        "(job->>'#{name}')::#{type}"
      end
    end
  end
end

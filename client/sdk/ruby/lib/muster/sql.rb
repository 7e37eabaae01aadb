# frozen_string_literal: true

module Muster
  # Submits within the application's PostgreSQL transaction, with muster.submit().
  module SQL
    CASTS = { number: "int4", flag: "boolean", duration: "interval", time: "timestamptz" }.freeze
    JOBS_PER_STATEMENT = 1000

    class << self
      # Jobs that set the same options share a statement, whose only parameter is their JSON.
      def submit(submissions)
        slices = submissions.each_slice(JOBS_PER_STATEMENT)
        parts = slices.flat_map { |all| all.chunk { _1.options.keys | [:idempotency_key] }.to_a }
        parts.flat_map do |names, part|
          keys = part.map { _1.options[:idempotency_key] || SecureRandom.uuid }
          rows = part.zip(keys).map do |job, key|
            job.to_json_line(idempotency_key: key, **durations_as_intervals(job))
          end
          part.first.sql.call(build_statement(names), ["[#{rows.join(",")}]"])
          keys.map { Submitted.new(idempotency_key: _1) }
        end
      end

      private

      def durations_as_intervals(submission)
        submission.options.select { |name, _| Options::TYPES[name] == :duration }
                  .transform_values { "#{_1.to_i / 1000.0} s" }
      end

      def build_statement(names)
        options = names.map { "#{_1} => #{option_expression(_1)}" }.join(", ")
        "SELECT muster.submit(job->>'kind', job->'args', #{options}) " \
          "FROM jsonb_array_elements($1::text::jsonb) AS job"
      end

      def option_expression(name)
        return "ARRAY(SELECT jsonb_array_elements_text(job->'after'))" if name == :after

        "(job->>'#{name}')::#{CASTS.fetch(Options::TYPES[name], "text")}"
      end
    end
  end
end

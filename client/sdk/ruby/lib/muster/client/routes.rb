# frozen_string_literal: true

module Muster
  class Client
    # The HTTP requests for the methods of Management: schedules, lists and `api`.
    module Routes
      MAX_PAGE = 1000 # jobs

      def api(method, route, body = nil, token: nil)
        once = method == "POST"
        request_with_retries(method, "/v1/#{route}", once:, body:, token:) do |text, type|
          [type == "application/x-ndjson" ? text.lines.map { JSON.parse(_1) } : JSON.parse(text)]
        end.first
      end

      def put_schedule(name, entry) = api("PUT", schedule_route(name), JSON.generate(entry))

      def delete_schedule(name)
        api("DELETE", schedule_route(name))
        true
      rescue Error => e
        e.code == "not_found" ? false : raise
      end

      def sync_schedules(source, entries, allow_empty)
        api("PUT", "schedules?#{encode_query(source:, allow_empty:)}", JSON.generate(entries))
      end

      # Sums the rows of each queue, since each broker reports its own part.
      def list_queues
        api("GET", "queues").group_by { _1["queue"] }.map do |queue, rows|
          counts = QUEUE_COUNTS.to_h { |name| [name, rows.sum { _1[name.name].to_i }] }
          QueueInfo.new(queue:, paused: rows.all? { _1["paused"] }, **counts,
                        oldest_waiting_s: rows.map { _1["oldest_waiting_s"].to_f }.max)
        end
      end

      # Yields the newest job first; with `after`, the oldest. A short page need not be the last.
      def each_job(filter, page_size)
        loop do
          page = api("GET", "jobs?#{encode_query(**filter, limit: [page_size, MAX_PAGE].min)}")
          page["jobs"].each { yield parse_job(_1) }
          break unless page["next"]

          filter = filter.merge((filter.key?(:after) ? :after : :before) => page["next"])
        end
      end

      private

      def schedule_route(name) = "schedules/#{name.gsub("/", "%2F")}"
      def encode_query(**values) = URI.encode_www_form(values)
    end
  end
end

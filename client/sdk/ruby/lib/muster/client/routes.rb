# frozen_string_literal: true

module Muster
  class Client
    # The HTTP requests for the methods of Management: schedules, lists and `api`.
    # @api private
    module Routes
      MAX_PAGE = 1000 # jobs

      def api(method, route, body = nil, token: nil)
        once = method == "POST"
        answer = request_with_retries(method, "/v1/#{route}", once:, body:, token:) do |text, type|
          { value: parse_body(text, type) } # a bare null or false would count as a bad answer
        end
        answer[:value]
      end

      def put_schedule(name, entry)
        store_schedules(schedule_route(name), entry)
      end

      def delete_schedule(name)
        api("DELETE", schedule_route(name))
        true
      rescue Error => e
        raise unless e.code == "not_found"

        false
      end

      def sync_schedules(source, entries, allow_empty)
        query = encode_query(source:, allow_empty:)
        store_schedules("schedules?#{query}", entries)
      end

      # Sums the rows of each queue, since each broker reports its own part.
      def list_queues
        rows_by_queue = api("GET", "queues").group_by { |row| row["queue"] }
        rows_by_queue.map { |queue, rows| sum_queue_rows(queue, rows) }
      end

      # Yields the newest job first; with `after`, the oldest. A short page need not be the last.
      def each_job(filter, page_size)
        limit = [page_size, MAX_PAGE].min
        direction = filter.key?(:after) ? :after : :before
        loop do
          page = api("GET", "jobs?#{encode_query(**filter, limit:)}")
          page["jobs"].each { |json| yield parse_job(json) }
          break unless page["next"]

          filter = filter.merge(direction => page["next"])
        end
      end

      private

      def store_schedules(route, body)
        answer = api("PUT", route, JSON.generate(body))
        answer["warnings"]&.each { warn "muster: #{_1}" }
        answer
      end

      def parse_body(text, content_type)
        return JSON.parse(text) unless content_type == "application/x-ndjson"

        text.lines.map { |line| JSON.parse(line) }
      end

      def sum_queue_rows(queue, rows)
        counts = QUEUE_COUNTS.to_h do |state|
          total = rows.sum { |row| row[state.name].to_i }
          [state, total]
        end
        paused = rows.all? { |row| row["paused"] }
        oldest_waiting_s = rows.map { |row| row["oldest_waiting_s"].to_f }.max

        QueueInfo.new(queue:, paused:, oldest_waiting_s:, **counts)
      end

      def schedule_route(name) = "schedules/#{name.gsub("/", "%2F")}"
      def encode_query(**values) = URI.encode_www_form(values)
    end
  end
end

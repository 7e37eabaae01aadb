# frozen_string_literal: true

require "set"

module Muster
  class Spool
    # Sends the spool's files to muster, oldest first and in bulk.
    class Delivery
      HELD = %w[queue_full too_many_lanes shard_away denied parked_full unknown_field].freeze
      BOM = "\uFEFF".b
      MAX_LINES = 100_000 # of a file, which is read into memory

      # The lines of the next request, the tags that they provide, and the files that end in it.
      Request = Struct.new(:lines, :bytes, :tags, :files)

      def initialize(client, folder, log)
        @client = client
        @folder = folder
        @log = log
        @held_files = Set.new
        @held_tags = Set.new
        @undeleted = Set.new
      end

      # Delivers the files up to `newest`, which is from an earlier listing: a single one can see a
      # later file and miss an earlier one. Raises if muster does not take jobs now.
      def pass(newest)
        start = HTTP::Deadline.now
        retrying = @held_files.empty? || @retry.over?
        [@held_files, @held_tags].each(&:clear) if retrying
        begin_request
        @folder.each_in_order { add_file(_1) if _1 <= newest && !@held_files.include?(_1) }
        send_request
      ensure
        @retry = HTTP::Deadline.new((10 * (HTTP::Deadline.now - start)).clamp(1, 30)) if retrying
      end

      private

      def begin_request = @request = Request.new([], 0, Set.new, {})

      def add_file(name)
        return finish_file(name, []) if @undeleted.include?(name)

        texts = @folder.own?(name) ? read_lines(name) : leave_alone(name)
        lines = texts&.map { Line.new(_1, Folder.age(name)) } or return
        lines.each { add_line(_1) }
        @request.files[name] = lines
      rescue SystemCallError => e
        hold_file(name, e) if @folder.include?(name)
      end

      def read_lines(name)
        path = @folder.join(name)
        text = File.size(path) > Folder::MAX_FILE ? "" : File.binread(path).delete_prefix(BOM)
        return text.lines.grep(/\S/) if text.match?(/\S/) && text.count("\n") <= MAX_LINES

        @folder.refuse(name, ["the file is empty, or has over 64 MiB or #{MAX_LINES} lines"])
        nil
      end

      def leave_alone(name)
        text = "#{@folder.join(name)} is left alone: another user owns it, or it is not a file"
        @log.lasting(:owner, text, level: :warn) if @folder.include?(name)
        nil
      end

      def add_line(line)
        send_request if request_full?(line) || needs_any?(line, @request.tags)
        hold(line) if needs_any?(line, @held_tags)
        @request.lines << line
        @request.bytes += line.json.bytesize + 1
        @request.tags.merge(line.provides) if line.due?
      end

      def needs_any?(line, tags) = line.due? && line.needs.any? { tags.include?(_1) }

      # After a failure, one line finds out whether muster is back.
      def request_full?(line)
        @request.lines.size >= (@failed ? 1 : Outbox::MAX_LINES) ||
          @request.bytes + line.json.bytesize >= Outbox::MAX_BYTES
      end

      def send_request
        @request.lines.select(&:due?).then { post(_1) if _1.any? }
        @request.files.each { |name, lines| finish_file(name, lines) }
        begin_request
      end

      # If a request is refused as a whole, its halves show which line is to blame.
      def post(lines)
        answers = @client.post_spooled(lines.map(&:json))
        @failed = false
        if answers.size < lines.size && [400, 413].include?(answers.last.status)
          lines.each_slice((lines.size + 1) / 2) { post(_1) }
        else
          lines.zip(answers) { |line, answer| apply_answer(line, answer || answers.last) }
        end
      end

      def apply_answer(line, answer)
        return line.state = :stored if answer.is_a?(Submitted)
        return line.refuse(answer) if HTTP::Failure::BAD_JOB.include?(answer.code)

        @log.stuck(answer) unless answer.outage?
        @failed = answer.status == 401 || !(HELD.include?(answer.code) || answer.status == 413)
        @failed ? raise(answer) : hold(line)
      end

      def hold(line)
        line.state = :held
        @held_tags.merge(line.provides)
      end

      def hold_file(name, error = nil)
        @held_files << name
        @log.stuck(error) if error
      end

      def finish_file(name, lines)
        refused, held = lines.group_by(&:state).values_at(:refused, :held)
        @folder.refuse(name, refused.map(&:reason), refused.map(&:text).join) if refused
        return delete_file(name) unless held

        @folder.replace(name, held.map(&:text).join) if held.size < lines.size
        hold_file(name)
      rescue SystemCallError => e
        hold_file(name, e)
      end

      # A file that cannot be deleted is remembered, so that it is not sent again.
      def delete_file(name)
        @undeleted << name
        @folder.delete(name)
        @undeleted.delete(name)
      end
    end
  end
end

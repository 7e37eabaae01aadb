# frozen_string_literal: true

require "set"

module Muster
  class Spool
    # One pass that sends the spool's files to muster, oldest first and in bulk.
    class Pass
      # The lines of the next request, their size and tags, and the files that end in it.
      Request = Struct.new(:lines, :bytes, :tags, :files)

      def initialize(client, folder, log)
        @client = client
        @folder = folder
        @log = log
        @held_tags = Set.new
        begin_request
      end

      # Delivers the files up to `newest`, from an earlier listing: one made during writes can see a
      # file but miss an older one. Returns whether no line is held, or raises.
      def call(newest)
        raise Errno::EACCES, @folder.path unless File.writable?(@folder.path)

        @folder.each_in_order { add_file(_1) if _1 <= newest }
        send_request
        !@held
      end

      private

      def begin_request = @request = Request.new([], 0, Set.new, {})

      def add_file(name)
        lines = read_or_refuse(name)&.map { Line.new(_1, Folder.age(name)) } or return
        lines.each { add_line(_1) }
        @request.files[name] = lines
      end

      def read_or_refuse(name)
        @folder.read_lines(name)
      rescue Error => e
        hold_on_file_error { @folder.refuse(name, [e.message]) }
        nil
      end

      # On a full disk, delivering the later files is what makes room.
      def hold_on_file_error
        yield
      rescue SystemCallError => e
        @held = true
        @log.stuck(e)
      end

      def add_line(line)
        bytes = (line.json || line.text).bytesize + 1
        full = @request.lines.size == Outbox::MAX_LINES ||
               @request.bytes + bytes > Outbox::MAX_BYTES
        send_request if full || line.follows?(@request.tags)
        hold(line) if line.follows?(@held_tags)
        @request.lines << line
        @request.bytes += bytes
        @request.tags.merge(line.tags) if line.due?
      end

      def send_request
        @request.lines.select(&:due?).then { post(_1) if _1.any? }
        @request.files.each { |name, lines| hold_on_file_error { finish_file(name, lines) } }
        begin_request
      end

      # If a request is refused as a whole, single lines show which one is to blame.
      def post(lines)
        answers = @client.post_spooled(lines.map(&:json))
        refused_whole = answers.size < lines.size && [400, 413].include?(answers.last.status)
        return lines.each { post([_1]) } if refused_whole

        lines.zip(answers) { |line, answer| apply_answer(line, answer || answers.last) }
      end

      def apply_answer(line, answer)
        return line.state = :stored if answer.is_a?(Submitted)
        return line.refuse(answer) if answer.refused?

        @log.stuck(answer) unless answer.no_broker?
        answer.held? ? hold(line) : raise(answer)
      end

      def hold(line)
        line.state = :held
        @held = true
        @held_tags.merge(line.tags)
      end

      def finish_file(name, lines)
        left = lines.reject { _1.state == :stored }
        refused = left.select(&:reason)
        hold_on_file_error do
          @folder.refuse(name, refused.map(&:reason), refused.map(&:text).join) if refused.any?
          left -= refused
        end
        return @folder.delete(name) if left.empty?

        @folder.replace(name, left.map(&:text).join) if left.size < lines.size
      end
    end
  end
end

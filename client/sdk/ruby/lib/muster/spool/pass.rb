# frozen_string_literal: true

require "set"

module Muster
  class Spool
    # One pass that sends the spool's files to muster, oldest first and in bulk.
    # @api private
    class Pass
      # The lines of the next request, each with its file, their size and tags, and the files that
      # end in it.
      Request = Struct.new(:lines, :bytes, :tags, :files, keyword_init: true)
      ReadFile = Struct.new(:name, :lines, :held_by)
      # Requests start small and double in size, so that a pass makes progress on a slow link.
      FIRST_REQUEST_BYTES = 64 << 10

      # The block gets the name of the file for each job that muster did not have yet.
      def initialize(client, folder, log, blocked, &on_stored)
        @client = client
        @folder = folder
        @log = log
        @blocked = blocked
        @on_stored = on_stored
        @held_tags = Set.new
        @max_bytes = FIRST_REQUEST_BYTES
        @held_files = Hash.new(0) # by error code
        begin_request
      end

      def held_lines? = @held
      # Whether a line is held for a reason that may clear up on its own.
      def worth_retrying? = @worth_retrying

      # Delivers the files up to `newest`, from an earlier listing: one made during writes can see a
      # file but miss an older one. Raises a failure that concerns all lines, after it has deleted
      # those that were stored.
      def call(newest)
        raise Errno::EACCES, @folder.path unless File.writable?(@folder.path)

        @blocked.forget_if_due
        @folder.each_in_order do |name|
          break if @failure || name > newest

          add_file(name)
        end
        send_request
        raise @failure if @failure
      end

      private

      def begin_request
        @request = Request.new(lines: {}, bytes: 0, tags: Set.new, files: [])
      end

      def add_file(name)
        texts = read_or_refuse(name)
        return unless texts

        lines = texts.map { |text| Line.new(text, name) }
        file = ReadFile.new(name, lines)
        lines.each { |line| add_line(file, line) }
        @request.files << file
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

      def add_line(file, line)
        bytes = line.text.bytesize + 1
        send_request if !room_for?(bytes) || line.follows?(@request.tags)
        hold_if_blocked(file, line)

        @request.lines[line] = file
        @request.bytes += bytes
        @request.tags.merge(line.tags) if line.due?
      end

      def room_for?(bytes)
        @request.lines.size < Outbox::MAX_LINES && @request.bytes + bytes <= @max_bytes
      end

      def hold_if_blocked(file, line)
        refusal = @blocked.failure_of(line.text)
        file.held_by = refusal if refusal
        hold(line) if refusal || line.follows?(@held_tags)
      end

      def send_request
        due = @request.lines.keys.select(&:due?)
        post(due) if due.any? && !@failure

        @request.files.each do |file|
          hold_on_file_error { finish_file(file) }
        end
        begin_request
      end

      def post(lines)
        answers = @client.post_spooled(lines.map(&:json))
        @failure = Sender.general_failure(answers)
        @max_bytes = [2 * @max_bytes, Outbox::MAX_BYTES].min
        lines.zip(answers) { |line, answer| record(@request.lines[line], line, answer) }
      end

      def record(file, line, answer)
        if answer.is_a?(Submitted)
          line.state = :stored
          @on_stored.call(file.name) unless answer.duplicate
        elsif answer.refused?
          line.refuse(answer)
        else
          hold(line)
          note_cause(file, line, answer) if answer.held?
        end
      end

      def note_cause(file, line, failure)
        file.held_by = failure
        if failure.from_proxy?
          @blocked.add(line.text, failure)
        elsif failure.temporary
          @worth_retrying = true
        end
      end

      def hold(line)
        line.state = :held
        @held = true
        @held_tags.merge(line.tags)
      end

      # Removes the stored and the refused lines from a file, and deletes it if none is left.
      def finish_file(file)
        report_held(file) if file.held_by

        left = file.lines.reject { |line| line.state == :stored }
        refused = left.select(&:reason)
        hold_on_file_error do
          move_to_refused(file, refused) if refused.any?
          left -= refused
        end

        if left.empty?
          @folder.delete(file.name)
        elsif left.size < file.lines.size
          @folder.replace(file.name, left.map(&:text).join)
        end
      end

      def report_held(file)
        code = file.held_by.code
        @held_files[code] += 1
        @log.held(file.name, file.held_by, @held_files[code])
      end

      def move_to_refused(file, lines)
        reasons = lines.map(&:reason)
        text = lines.map(&:text).join
        @folder.refuse(file.name, reasons, text)
      end
    end
  end
end

# frozen_string_literal: true

require "fileutils"
require_relative "listing"

module Muster
  class Spool
    # The spool's files, which the processes of an application share. A name is
    # TIME-WRITER-BYTES.jsonl, so a listing tells the files' order, age and size.
    # @api private
    class Folder
      include Listing

      class Full < Error; end

      MAX_FILE_BYTES = 64 << 20
      MAX_FILE_LINES = 10_000 # libraries write a tenth of that
      BOM = "\uFEFF".b
      CREATE = File::WRONLY | File::CREAT | File::EXCL

      attr_reader :path, :lock

      def self.now = Process.clock_gettime(Process::CLOCK_REALTIME, :microsecond)
      def self.age(name) = [now - name.to_i, 0].max / 1e6

      def initialize(config, log)
        @config = config
        @path = config.spool_dir
        @log = log
        @lock = Lock.new(path)
        @writer = SecureRandom.hex(4)
        @time = 0
        @added = Survey.new(0, 0) # all that this process has written
        @naming = Mutex.new
      end

      def join(name) = "#{path}/#{name}"
      def include?(name) = name && File.exist?(join(name))

      # Whether this is a regular file that belongs to the current user.
      def own?(name)
        if_present do
          stat = File.lstat(join(name))
          stat.file? && stat.owned?
        end
      end

      def written_here?(name)
        _time, writer, _bytes = name.split("-")
        writer == @writer
      end

      # Makes the folder if it is missing, and reports a bad one before an outage needs it.
      def prepare
        FileUtils.mkdir_p(path, mode: 0o700)
        raise Errno::EACCES, path unless File.writable?(path)
      rescue SystemCallError => e
        @log.cannot_take(e)
      end

      # Writes a new file for a submit that began at `time`, and returns its name. Yields as soon
      # as the file can be delivered.
      def add(text, time, sync:, &on_rename)
        check_room(text.bytesize)
        name = new_name(text, time)
        write_atomically(name, text, sync:, &on_rename)
        @added.add(1, text.bytesize)
        usage.add(1, text.bytesize)
        name
      end

      # Returns the lines of a file, or nil if it is gone or not ours. Raises Error if it is unfit.
      def read_lines(name)
        return leave_alone(name) unless own?(name)

        lines = read_within_limits(name)
        return lines if lines.any?

        raise Error, "the file is empty or too large " \
                     "(limits: #{MAX_FILE_BYTES} bytes, #{MAX_FILE_LINES} lines)"
      rescue Errno::ENOENT, Errno::EACCES => e
        raise Error, e.message if include?(name)
      end

      def replace(name, text)
        write_atomically(name, text, via: new_name(text, Folder.now))
      end

      def delete(name)
        if_present do
          File.delete(join(name))
          usage.add(-1, -size_of(name))
        end
      end

      # Puts these lines of a file into refused/, or else the whole file.
      def refuse(name, reasons, lines = nil)
        target = "refused/#{name}"
        FileUtils.mkdir_p(join("refused"), mode: 0o700)
        append_once("#{target}.txt", "#{reasons.join("\n")}\n")

        if lines
          append_once(target, lines)
        else
          File.rename(join(name), join(target))
        end

        sync("refused")
        @log.write(:error, "undeliverable spooled jobs were moved to #{join(target)}: " \
                           "#{reasons.first}")
      end

      def sync(*names)
        names.each do |name|
          if_present { File.open(join(name), &:fsync) }
        rescue Errno::EINVAL, Errno::EISDIR, Errno::EACCES
          next # not every system can sync a folder
        end
      end

      private

      def leave_alone(name)
        text = "was skipped: it belongs to another user or is not a regular file"
        @log.throttled(:owner, "#{join(name)} #{text}", level: :warn) if include?(name)
        nil
      end

      # Returns the lines that are not blank, or none if the file exceeds a limit.
      def read_within_limits(name)
        return [] if File.size(join(name)) > MAX_FILE_BYTES

        text = File.binread(join(name))
        return [] if text.count("\n") > MAX_FILE_LINES

        text.delete_prefix!(BOM)
        text.lines(chomp: true).grep(/\S/)
      end

      def read_or_empty(name)
        if_present { File.binread(join(name)) }.to_s
      end

      def new_name(text, time)
        timestamp = next_time(time).to_s.rjust(16, "0")
        "#{timestamp}-#{@writer}-#{text.bytesize}.jsonl"
      end

      # Each file gets a later time than the last, so that the names are unique and sort in order.
      def next_time(time)
        @naming.synchronize { @time = [time, @time + 1].max }
      end

      def size_of(name) = name.rpartition("-").last.to_i

      def check_room(bytes)
        raise Full, "the job is larger than #{MAX_FILE_BYTES} bytes" if bytes > MAX_FILE_BYTES
        if usage.files >= @config.spool_max_files
          raise Full, "the spool is full; increase spool_max_files"
        end
        return if usage.bytes + bytes <= @config.spool_max_bytes

        raise Full, "the spool is full; increase spool_max_bytes"
      end

      # A refusal that has failed halfway is repeated, and must leave no fragment or second copy.
      def append_once(name, text)
        old = read_or_empty(name)
        replace(name, old + text.b) unless old.end_with?(text.b)
      end

      def write_atomically(name, text, via: name, sync: true)
        hidden = ".#{via}"
        write(hidden, text)
        sync(hidden) if sync

        renamed = File.rename(join(hidden), join(name))
        yield if block_given?
        sync(".") if sync
      ensure
        FileUtils.rm_f(join(hidden)) unless renamed
      end

      def write(name, text)
        File.binwrite(join(name), text, mode: CREATE, perm: 0o600)
      rescue Errno::ENOENT
        FileUtils.mkdir_p(path, mode: 0o700)
        File.binwrite(join(name), text, mode: CREATE, perm: 0o600)
      end

      # Another process may deliver a file at any moment.
      def if_present
        yield
      rescue Errno::ENOENT
        nil
      end
    end
  end
end

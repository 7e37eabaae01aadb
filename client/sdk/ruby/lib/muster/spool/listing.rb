# frozen_string_literal: true

module Muster
  class Spool
    # What a listing has found. `oldest` and `newest` are names.
    Survey = Struct.new(:files, :bytes, :oldest, :newest) do
      def add(files, bytes)
        self.files += files
        self.bytes += bytes
      end
    end

    # The methods of Folder that list, sort and count its files.
    module Listing
      NAME = /\A\d{16}-\h{8}-\d+\.jsonl\z/
      NAMES_PER_RUN = 50_000
      ABANDONED = 3600 # seconds after which nobody still writes a hidden file

      def names = Enumerator.new { each_name(&_1) }

      def files?(before: Float::INFINITY) = names.any? { _1.to_i <= before && own?(_1) }

      # The last survey, with what this process has added and deleted since.
      def usage = @usage || survey

      def each_name
        Dir.each_child(path, encoding: Encoding::BINARY) do |name|
          name.match?(NAME) ? yield(name) : delete_if_abandoned(name)
        end
      rescue SystemCallError => e
        @log.stuck(e) unless e.is_a?(Errno::ENOENT)
      end

      # Merges sorted runs of one string each. A million separate strings would take 350 MB.
      def each_in_order
        runs = names.each_slice(NAMES_PER_RUN).map { _1.sort!.join(" ") }
        while (run = runs.reject(&:empty?).min)
          name, _, rest = run.partition(" ")
          run.replace(rest)
          yield name
        end
      end

      # The listing can miss files that this process writes meanwhile, so `usage` adds those.
      def survey
        before = @added.dup
        found = Survey.new(0, 0)
        each_name do |name|
          found.add(1, size_of(name))
          found.oldest = [found.oldest || name, name].min
          found.newest = [found.newest || name, name].max
        end
        @usage = found.dup.tap { _1.add(@added.files - before.files, @added.bytes - before.bytes) }
        found
      end

      def status
        files, bytes, oldest = *survey
        SpoolStatus.new(files, bytes, oldest ? Folder.age(oldest) : 0.0,
                        Dir.glob("refused/*.jsonl", base: path).size)
      end

      def count_jobs_written_here
        names.sum do |name|
          written_here?(name) ? if_present { File.binread(join(name)).count("\n") }.to_i : 0
        end
      end

      private

      def delete_if_abandoned(name)
        return unless name.delete_prefix(".").match?(NAME) && own?(name)

        if_present { FileUtils.rm_f(join(name)) if Time.now - File.mtime(join(name)) > ABANDONED }
      end
    end
  end
end

# frozen_string_literal: true

module Muster
  class Spool
    # What a listing has found. `oldest` and `newest` are names.
    # @api private
    Survey = Struct.new(:files, :bytes, :oldest, :newest) do
      def add(files, bytes)
        self.files += files
        self.bytes += bytes
      end

      def add_file(name, bytes)
        add(1, bytes)
        self.oldest = name if oldest.nil? || name < oldest
        self.newest = name if newest.nil? || name > newest
      end
    end

    # The methods of Folder that list, sort and count its files.
    # @api private
    module Listing
      NAME = /\A\d{16}-\h{8}-\d+\.jsonl\z/
      NAMES_PER_RUN = 50_000
      ABANDONED = 3600 # seconds after which nobody still writes a hidden file

      def names
        Enumerator.new { |yielder| each_name(&yielder) }
      end

      def files?(before: Float::INFINITY)
        names.any? { |name| name.to_i <= before && own?(name) }
      end

      # The last survey, with what this process has added and deleted since.
      def usage = @usage || survey

      def each_name
        Dir.each_child(path, encoding: Encoding::BINARY) do |name|
          if name.match?(NAME)
            yield name
          else
            delete_if_abandoned(name)
          end
        end
      rescue SystemCallError => e
        @log.stuck(e) unless e.is_a?(Errno::ENOENT)
      end

      # Merges sorted runs of one string each. A million separate strings would take 350 MB.
      def each_in_order
        runs = names.each_slice(NAMES_PER_RUN).map { |slice| slice.sort!.join(" ") }
        until runs.empty?
          run = runs.min
          name, _, rest = run.partition(" ")
          run.replace(rest)
          runs.reject!(&:empty?)
          yield name
        end
      end

      # The listing can miss files that this process writes meanwhile, so `usage` adds those.
      def survey
        before = @added.dup
        found = Survey.new(0, 0)
        each_name { |name| found.add_file(name, size_of(name)) }

        total = found.dup
        total.add(@added.files - before.files, @added.bytes - before.bytes)
        @usage = total
        found
      end

      def status
        found = survey
        oldest_age = found.oldest ? Folder.age(found.oldest) : 0.0
        refused = Dir.glob("refused/*.jsonl", base: path).size
        SpoolStatus.new(found.files, found.bytes, oldest_age, refused)
      end

      def count_jobs_written_here
        names.sum do |name|
          next 0 unless written_here?(name)

          read_or_empty(name).count("\n")
        end
      end

      private

      def delete_if_abandoned(name)
        return unless name.delete_prefix(".").match?(NAME) && own?(name)

        if_present do
          age = Time.now - File.mtime(join(name))
          FileUtils.rm_f(join(name)) if age > ABANDONED
        end
      end
    end
  end
end

# frozen_string_literal: true

require_relative "errors"

module Muster
  # Finds and starts the compiled programs, for the gem's `muster` command.
  # @api private
  module Programs
    BUNDLED = File.expand_path("../../programs/bin", __dir__)

    class << self
      # Replaces this process with the program.
      def run(name, *args)
        path = find_program(name)
        exec([path, path], *args)
      rescue SystemCallError => e
        raise Error, "cannot start #{name}: #{e.message}. Binaries built by `./run release` run " \
                     "on any Linux system; other builds require glibc"
      end

      private

      def find_program(name)
        own = ENV.fetch("MUSTER_BIN", "")
        folders = own.empty? ? [BUNDLED, *ENV.fetch("PATH", "").split(":")] : [own]
        found = folders.map { File.expand_path(name, _1) }.find { compiled_program?(_1) }
        return found if found
        raise Error, "binary #{name} not found in MUSTER_BIN (#{own})" unless own.empty?

        raise Error, "the muster binaries are not installed. On Linux, install the gem " \
                     "that `./run release` builds in the muster source tree, or set MUSTER_BIN " \
                     "to the directory that contains the binaries. On other platforms, " \
                     "see \"macOS and Windows\" in docs/ruby.md in the muster repository"
      end

      # Whether the file is the compiled program. Our command is on PATH under the same name, as a
      # script or as a link to a version manager.
      def compiled_program?(path)
        File.file?(path) && File.executable?(path) && File.binread(path, 4) == "\x7FELF" &&
          File.basename(File.realpath(path)) == File.basename(path)
      end
    end
  end
end

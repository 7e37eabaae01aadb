# frozen_string_literal: true

require "rbconfig"
require "shellwords"
require_relative "dev_sources"
require_relative "errors"

module Muster
  # The gem's `muster` command. It runs dev, up and work for an application, and passes all else to
  # the compiled program. It leaves the loading of the library to the application.
  # @api private
  module CLI
    ROOT = File.expand_path("../..", __dir__)
    RAILS = "config/environment.rb"
    SOURCES = "{*,{app,config,lib}/**/*}.rb"
    UNAVAILABLE = 69 # as in sysexits.h
    USAGE = <<~TEXT.freeze
      With a Ruby file that loads the jobs (default: #{RAILS}):
        muster dev [FILE] [options]    run everything, and reload the jobs when a file is saved
        muster up [FILE] [options]     run everything as one service
        muster work [FILE] [options]   run only a worker, with the options of muster-worker
      Instead of FILE, each takes a command after its options: -- bundle exec sidekiq

    TEXT

    class << self
      def start(words)
        case words
        in ["handle", file] then run_handlers(file)
        in [] | ["help" | "--help"] | ["dev" | "up", "--help"]
          print_usage_and_exec("muster", *words)
        in ["work", "--help"] then print_usage_and_exec("muster-worker", "--help")
        in ["dev" | "up" | "work" => command, *rest] unless rest.include?("--")
          launch_application(command, rest)
        in ["work", *rest] then rest.index("--").then { exec_worker(rest[..._1], rest[_1 + 1..]) }
        else exec_program("muster", *words)
        end
      rescue Error => e
        $stderr.write("muster: #{error_location_in_app(e) if words in ["handle", _]}#{e.message}\n")
        exit(e.code == "unreachable" ? UNAVAILABLE : 1)
      end

      private

      # The application's file and line that caused the error, such as by a misspelled option.
      def error_location_in_app(error)
        line = error.backtrace.find { _1.start_with?("/") && !_1.start_with?("#{ROOT}/") }
        line&.sub(/:in .*/, ": ")
      end

      def print_usage_and_exec(...)
        $stdout.write(USAGE)
        $stdout.flush
        exec_program(...)
      end

      # Loads the application and runs its jobs, in the process that muster-worker starts.
      def run_handlers(file)
        $stdout.sync = true
        DevSources.track
        require File.expand_path(file)
        require_relative "../muster"
        Muster.work
      rescue SyntaxError => e
        DevSources.add_broken(e)
        raise
      end

      def launch_application(command, words)
        file = words.find { _1.end_with?(".rb") } || RAILS
        options = words - [file]
        unless File.file?(file)
          raise Error, "file #{file} not found; specify the file that loads your jobs"
        end

        app = [RbConfig.ruby, "#{ROOT}/exe/muster", "handle", file]
        remote = ENV.fetch("MUSTER_CHANNEL", "").match?(/\Atcp:/)
        return run_with_reload(app) if command == "dev" && remote
        return exec_program("muster", command, *options, "--", *app) unless command == "work"

        exec_worker(options, app)
      end

      def exec_worker(options, app)
        raise Error, "expected a command after --, for example: bundle exec sidekiq" if app.empty?

        exec_program("muster-worker", *options, "--app", "exec #{app.shelljoin}")
      end

      # Runs the handlers for a muster in a container, and starts them anew when a file changes. The
      # worker ends the old process when the new one connects.
      def run_with_reload(app)
        seen = child = nil
        loop do
          sources = Dir.glob(SOURCES).map { [_1, File.exist?(_1) && File.mtime(_1)] }
          child = Process.detach(spawn(*app)) if sources != seen || restartable_exit?(child)
          seen = sources
          sleep 1
        end
      rescue SignalException
        Process.kill(:TERM, child.pid) if child&.alive?
      end

      # Whether the child should be restarted. Status 1 is an error that needs an edit first.
      def restartable_exit?(child) = !child.alive? && child.value.exitstatus != 1

      def exec_program(name, *args)
        path = find_program(name)
        exec([path, path], *args)
      rescue SystemCallError => e
        raise Error, "cannot start #{name}: #{e.message}. Binaries built by `./run release` run " \
                     "on any Linux system; other builds require glibc"
      end

      def find_program(name)
        own = ENV.fetch("MUSTER_BIN", "")
        folders = own.empty? ? ["#{ROOT}/programs/bin", *ENV.fetch("PATH", "").split(":")] : [own]
        found = folders.map { File.expand_path(name, _1) }.find { compiled_program?(_1) }
        return found if found
        raise Error, "binary #{name} not found in MUSTER_BIN (#{own})" unless own.empty?

        raise Error, "the muster binaries are not installed. On Linux, install the gem " \
                     "that `./run release` builds in the muster source tree, or set MUSTER_BIN " \
                     "to the directory that contains the binaries. On other platforms, " \
                     "see \"macOS and Windows\" in docs/ruby.md in the muster repository"
      end

      # Whether the file is the compiled program. This command is on PATH under the same name, as a
      # script or as a link to a version manager.
      def compiled_program?(path)
        File.file?(path) && File.executable?(path) && File.binread(path, 4) == "\x7FELF" &&
          File.basename(File.realpath(path)) == File.basename(path)
      end
    end
  end
end

# frozen_string_literal: true

require "rbconfig"

module Muster
  class Run
    # The last lines of a failed attempt's log: the error, its deepest cause, and where each was
    # raised. The rules are the same in every language; see client/sdk/README.md.
    # @api private
    module Summary
      MAX_FRAMES = 2
      HEADLINE_BYTES = 220
      FRAME_BYTES = 110
      LOCATION_BYTES = 80
      ELLIPSIS = "..."

      OWN_FOLDER = File.expand_path("..", __dir__)
      RUNTIME = ["#{RbConfig::CONFIG["rubylibprefix"]}/", "<internal:", "(eval"].freeze
      GEM_FOLDER = %r{/gems/[^/]+-(\d[^/]*|\h{12})/} # it ends with a version or a commit
      BACKTRACE_LINE = /\A(.+?:\d+)(?::in [`'](.*)')?\z/

      Frame = Struct.new(:location, :label) do
        def in_application? = !location.start_with?(*RUNTIME) && !GEM_FOLDER.match?(location)
      end

      class << self
        def of(error)
          chain = Exceptions.with_causes(error)
          lines = describe_deepest("failed with", [error])
          lines += describe_deepest("caused by", chain) if chain.size > 1
          "#{lines.join("\n")}\n"
        end

        private

        def describe_deepest(prefix, chain)
          error = chain.last
          message = Exceptions.read_or("") { Values.to_utf8(error.message) }
          headline = "#{prefix} #{Values.to_utf8(error.class)}"
          headline += ": #{message}" unless message.empty?
          frames = choose_frames(chain).first(MAX_FRAMES)
          [to_one_line(headline, HEADLINE_BYTES), *frames.map { format_frame(_1) }]
        end

        # Returns the application's frames from the deepest error that has any, innermost first.
        def choose_frames(chain)
          chain.reverse_each do |error|
            frames = frames_of(error).select(&:in_application?)
            return frames if frames.any?
          end
          frames_of(chain.last)
        end

        def frames_of(error)
          lines = Exceptions.read_or([]) { Array(error.backtrace).map { Values.to_utf8(_1) } }
          frames = lines.filter_map do |line|
            match = BACKTRACE_LINE.match(line)
            Frame.new(*match.captures) if match && !line.start_with?(Values.to_utf8(OWN_FOLDER))
          end
          frames.chunk(&:location).map { |_, same| same.last } # a C method has its caller's line
        end

        def format_frame(frame)
          location = relative_location(frame.location)
          if location.bytesize > LOCATION_BYTES
            location = ELLIPSIS + location.byteslice(-LOCATION_BYTES..).scrub("")
          end
          text = frame.label ? "at #{location} in #{frame.label}" : "at #{location}"
          "  #{to_one_line(text, FRAME_BYTES)}"
        end

        def relative_location(location)
          location.delete_prefix("#{Values.to_utf8(Dir.pwd)}/")
        rescue SystemCallError # a deploy may have deleted the working directory
          location
        end

        def to_one_line(text, max_bytes)
          line = text.strip.split(" ", max_bytes).join(" ") # further words cannot fit
          return line if line.bytesize <= max_bytes

          line.byteslice(0, max_bytes - ELLIPSIS.size).scrub("") + ELLIPSIS
        end
      end
    end
  end
end

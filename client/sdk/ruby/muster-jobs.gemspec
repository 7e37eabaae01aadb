# frozen_string_literal: true

require_relative "lib/muster/version"

Gem::Specification.new do |spec|
  spec.name = "muster-jobs"
  spec.version = Muster::VERSION
  spec.summary = "Background jobs on muster, for Rails and plain Ruby"
  spec.authors = ["The muster authors"]
  spec.license = "MPL-2.0"
  spec.required_ruby_version = ">= 3.1"
  spec.metadata["allowed_push_host"] = "none"

  # pack.sh adds the license, and for the gem of this platform the programs.
  spec.files = Dir.glob(["{exe,lib,sig,programs}/**/*", "LICENSE"], base: __dir__)
                  .select { File.file?(File.join(__dir__, _1)) }
  spec.platform = "#{Gem::Platform.local.cpu}-linux" if File.directory?("#{__dir__}/programs")
  spec.bindir = "exe"
  spec.executables = %w[muster muster-from-sidekiq]
end

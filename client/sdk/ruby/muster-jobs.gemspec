# frozen_string_literal: true

require_relative "lib/muster/version"

Gem::Specification.new do |spec|
  spec.name = "muster-jobs"
  spec.version = Muster::VERSION
  spec.summary = "Background jobs on muster, for Rails and plain Ruby"
  spec.authors = ["The muster authors"]
  spec.license = "MPL-2.0"
  spec.required_ruby_version = ">= 3.1"
  if ENV.fetch("MUSTER_PUBLIC", "").empty?
    spec.metadata["allowed_push_host"] = "none"
  elsif !ENV.fetch("MUSTER_REPOSITORY", "").empty?
    spec.homepage = spec.metadata["source_code_uri"] = ENV.fetch("MUSTER_REPOSITORY")
  end

  # pack.sh adds the description, the README and the license, and for the gem of a platform the
  # programs.
  description = "#{__dir__}/description.rdoc"
  spec.description = File.read(description) if File.exist?(description)
  spec.files = Dir.glob(["{exe,lib,sig,programs}/**/*", "LICENSE", "README.md"], base: __dir__)
                  .select { File.file?(File.join(__dir__, _1)) }
  platform = "#{__dir__}/programs/platform"
  spec.platform = "#{File.read(platform).split.first}-linux" if File.exist?(platform)
  spec.bindir = "exe"
  spec.executables = %w[muster muster-from-sidekiq]
end

# frozen_string_literal: true

# Ruby 4 comes with logger, but Bundler hides it unless the bundle names it. A dependency in the
# gemspec would break installing this gem from a file, without a registry.
begin
  require "logger"
rescue LoadError
  require "rubygems" unless defined?(Gem) # --disable-gems
  folders = Gem.default_path.flat_map { Dir.glob("#{_1}/gems/logger-[0-9]*/lib") }
  $LOAD_PATH.push(folders.last || raise)
  require "logger"
end

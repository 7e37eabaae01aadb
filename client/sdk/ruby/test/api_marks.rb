# frozen_string_literal: true

# Prints each class or module that is neither declared in sig/ nor marked as private, or is both.
# It reads the source as text, because some files load only with Rails or Sidekiq's plugins.
require "rbs"

ROOT = File.expand_path("..", __dir__)
MARK = "# @api private"
DEFINITION = /\A *(?:(?:class|module) ([A-Z][\w:]*)|([A-Z]\w*) = (?:Struct|Class|Module)\.new)/

Definition = Struct.new(:name, :location, :indent, :marked, keyword_init: true)

def declared_names
  loader = RBS::EnvironmentLoader.new(core_root: nil)
  loader.add(path: Pathname("#{ROOT}/sig"))
  RBS::Environment.from_loader(loader).class_decls.keys.map(&:to_s)
end

# A mark also covers the definitions that are nested within the marked one.
def definitions_in(path)
  lines = File.readlines(path, encoding: Encoding::UTF_8)
  found = []
  lines.each_with_index do |line, index|
    match = DEFINITION.match(line)
    next unless match

    indent = line.index(/\S/)
    outer = found.reverse.find { |definition| definition.indent < indent }
    name = "#{outer&.name}::#{match[1] || match[2]}"
    marked = outer&.marked || lines[index - 1].strip == MARK
    found << Definition.new(name:, location: "#{path}:#{index + 1}", indent:, marked:)
  end
  found
end

declared = declared_names
paths = Dir["#{ROOT}/lib/**/*.rb"].sort_by(&:size) # a class's own file before those that reopen it
definitions = paths.flat_map { |path| definitions_in(path) }

definitions.group_by(&:name).each do |name, places|
  marked = places.find(&:marked)
  if declared.include?(name)
    puts "#{marked.location}: #{name} is marked as private, but sig/ declares it" if marked
  elsif !marked
    puts "#{places.first.location}: declare #{name} in sig/, or put `#{MARK}` above it"
  end
end

# frozen_string_literal: true

# Prints each method that sig/ declares and the library lacks, or has with other parameters.
require "muster"
require "rbs"

def parameter_shape(function)
  [function.required_positionals.size, function.optional_positionals.size,
   function.rest_positionals ? 1 : 0, function.optional_keywords.keys.sort]
end

def matches_signature?(method, member)
  parameters = method.parameters.group_by(&:first).transform_values { _1.map(&:last) }
  return true if !member.respond_to?(:types) || parameters[:rest] == [:*]

  counts = %i[req opt rest].map { parameters.fetch(_1, []).size }
  member.types.all? { parameter_shape(_1.type) == [*counts, parameters.fetch(:key, []).sort] }
end

loader = RBS::EnvironmentLoader.new(core_root: nil)
loader.add(path: Pathname("#{__dir__}/../sig/muster.rbs"))
RBS::Environment.from_loader(loader).class_decls.each do |name, entry|
  owner = Object.const_get(name.to_s)
  entry.primary.decl.members.select { _1.respond_to?(:kind) }.each do |member|
    holder = member.kind == :singleton ? owner.singleton_class : owner
    exists = holder.method_defined?(member.name) || member.name == :initialize
    next if exists && matches_signature?(holder.instance_method(member.name), member)

    puts "#{member.location.buffer.name}:#{member.location.start_line}: the source differs"
  end
end

# frozen_string_literal: true

module Muster
  module Sidekiq
    module API
      # Finds and replaces Sidekiq's own methods beneath whatever plugins have prepended or chained
      # with aliases. The plugins' code then runs as it does on Redis, in any order of `require`.
      # @api private
      module Originals
        FILE, = ::Sidekiq.const_source_location(:SortedSet)
        ALIASES = { clear: :💣, delete_by_jid: :delete }.freeze # Sidekiq's own

        class << self
          # The public methods that a class has from Sidekiq's API, by their original names.
          def names(api_class)
            classes = api_class.ancestors.grep(Class)
            methods = classes.flat_map { |owner| defined_in(owner).values }
            methods.map(&:original_name) & api_class.instance_methods
          end

          # Makes Sidekiq's method NAME call NAME_in_muster instead, on the objects that have one.
          def divert(name, *owners)
            diverted = owners.flat_map do |owner|
              originals = defined_in(owner).select { |_, method| method.original_name == name }
              originals.map { |current_name, method| replace(owner, current_name, method) }
            end

            # If only Sidekiq's own alias was found, a plugin has overwritten the method.
            overwritten = (diverted - Array(ALIASES[name])).empty?
            owners.each { |owner| bypass_plugin(owner, name) } if overwritten
          end

          private

          # Sidekiq's methods in the class itself, by their current names.
          def defined_in(owner)
            names = owner.instance_methods(false) + owner.private_instance_methods(false)
            methods = names.to_h { |name| [name, innermost(owner, name)] }.compact
            methods.select { |_, method| method.source_location&.first == FILE }
          end

          def innermost(owner, name)
            prepended = owner.ancestors.take_while { |ancestor| ancestor != owner }
            method = owner.instance_method(name)
            method = method.super_method while prepended.include?(method&.owner)
            method
          end

          def replace(owner, name, original)
            replacement = :"#{original.original_name}_in_muster"
            owner.remove_method(name)
            owner.define_method(name) do |*args|
              if respond_to?(replacement)
                send(replacement, *args)
              else
                original.bind_call(self, *args)
              end
            end
          end

          # A plugin that has overwritten the method without an alias would look for jobs in Redis.
          def bypass_plugin(owner, name)
            return unless owner.method_defined?(name, false)

            method = innermost(owner, name)
            warn "muster: #{method.source_location&.first} overwrites #{owner}##{name}, but the " \
                 "patch will not apply to jobs in muster; load the file after muster/sidekiq, " \
                 "or use Module#prepend"
            replace(owner, name, method)
          end
        end
      end
    end
  end
end

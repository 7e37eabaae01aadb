# frozen_string_literal: true

module Muster
  # Lets a worker run the jobs of a class or namespace that was renamed with `Old = New`. A worker
  # must announce its kinds, so it cannot wait for such a job and then look the constant up.
  # @api private
  module Aliases
    # Some modules override these methods.
    NAME, CONSTANTS, AUTOLOAD, DEFINED, GET, VARIABLE =
      %i[name constants autoload? const_defined? const_get instance_variable_get]
      .map { Module.instance_method(_1) }

    class << self
      def register
        kinds = Muster.handlers.keys.to_h { [_1, _1] }
        aliases = without_deprecation_warnings { find_all }
        2.times do # the second round finds the aliases within an aliased namespace
          known = kinds.keys
          aliases.each do |old, current|
            known.grep(/\A#{Regexp.escape(current)}(:|\z)/) do |kind|
              kinds[old + kind.delete_prefix(current)] ||= kinds[kind]
            end
          end
        end
        kinds.each { |old, kind| register_kind(old, kind) }
      end

      private

      def register_kind(old, kind)
        handlers = Muster.handlers
        return if handlers.key?(old) || !Options::NAME.match?(old)

        if handlers.size >= Worker::MAX_KINDS - 1 # the last one is for the collector of steps
          return warn("muster: cannot register alias #{old}, so its jobs will stay queued: " \
                      "the worker has too many job kinds")
        end

        # The handler is looked up for each job, since Rails may reload its class.
        Muster.register(old, queue: handlers[kind].queues) do |args, run|
          handlers[kind].block.call(args, run)
        end
      end

      # Returns the name of each constant that holds a module of another name, with that name.
      def find_all
        ObjectSpace.each_object(Module).select { NAME.bind_call(_1) }.flat_map do |owner|
          prefix = Object.equal?(owner) ? "" : "#{NAME.bind_call(owner)}::"
          CONSTANTS.bind_call(owner, false).filter_map do |constant|
            current = loaded_module_name(owner, constant)
            old = "#{prefix}#{constant}"
            [old, current] if current && current != old
          end
        end
      end

      def loaded_module_name(owner, constant)
        return if AUTOLOAD.bind_call(owner, constant, false)
        return unless DEFINED.bind_call(owner, constant, false)

        value = GET.bind_call(owner, constant, false)
        return unless value in Module

        # Rails's DeprecatedConstantProxy has this variable. Its methods would load the target.
        VARIABLE.bind_call(value, :@new_const)&.to_s&.delete_prefix("::") || NAME.bind_call(value)
      end

      def without_deprecation_warnings
        before = Warning[:deprecated]
        Warning[:deprecated] = false
        yield
      ensure
        Warning[:deprecated] = before
      end
    end
  end
end

# frozen_string_literal: true

module Muster
  # Reads the application's exceptions, whose classes can override any method.
  # @api private
  module Exceptions
    MAX_CHAIN = 100

    # Returns the error, its cause, and so on. A cycle ends the list.
    def self.with_causes(error)
      chain = []
      while error.is_a?(Exception) && chain.size < MAX_CHAIN && chain.none? { _1.equal?(error) }
        chain << error
        error = read_or(nil) { error.cause }
      end
      chain
    end

    # Returns the block's value, or the default if the block raises.
    def self.read_or(default)
      yield
    rescue Exception # rubocop:disable Lint/RescueException
      default
    end
  end
end

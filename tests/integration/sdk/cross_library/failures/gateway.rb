# frozen_string_literal: true

# A library. The test installs it in the folder of a gem.
module Gateway
  def self.connect(depth = 30)
    raise IOError, "the gateway is down" if depth.zero?

    connect(depth - 1)
  end
end

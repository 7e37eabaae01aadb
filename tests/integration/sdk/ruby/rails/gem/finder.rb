# frozen_string_literal: true

# A gem that loads its parts when they are needed.
module Finder
  autoload :Jobs, "#{__dir__}/finder/jobs"
  autoload :Optional, "#{__dir__}/finder/optional"
end

# frozen_string_literal: true

module Finder
  # Its entries exist only once it is loaded itself.
  module Jobs
    autoload :Reindex, "#{__dir__}/jobs/reindex"
  end
end

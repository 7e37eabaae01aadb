# frozen_string_literal: true

module Finder
  # This module's autoload entries exist only after the module itself is loaded.
  module Jobs
    autoload :Reindex, "#{__dir__}/jobs/reindex"
  end
end

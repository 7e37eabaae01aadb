# frozen_string_literal: true

module Finder
  module Jobs
    # Only its superclass shows that this is a job.
    class Reindex < ActiveJob::Base
      def perform = nil
    end
  end
end

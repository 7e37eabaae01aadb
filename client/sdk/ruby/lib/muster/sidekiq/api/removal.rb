# frozen_string_literal: true

module Muster
  module Sidekiq
    module API
      # Removes listed jobs from muster. As on Redis, a job that has started since keeps running.
      # @api private
      module Removal
        TOO_LATE = %w[not_found gone wrong_state].freeze

        class << self
          # Returns false if the job has started or ended.
          def remove(job)
            case Muster.find(job.id).state
            when "scheduled", "ready" then cancel(job)
            when "parked" then Muster.api("POST", "jobs/#{job.id}/delete")
            else return false
            end
            true
          rescue Error => e
            TOO_LATE.include?(e.code) ? false : raise
          end

          # The jobs must have been listed in the same state.
          def remove_all(jobs)
            jobs.each_slice(PAGE) { remove_page(_1) }
            true
          end

          private

          def cancel(job)
            Muster.api("POST", "jobs/#{job.id}/cancel?unless_running=true")
          rescue Error => e
            TOO_OLD.include?(e.code) ? Muster.cancel(job.id) : raise
          end

          # An older muster web accepts unless_running only for a single job.
          def remove_page(jobs)
            action = jobs.first.state == "parked" ? "delete" : "cancel?unless_running=true"
            Muster.api("POST", "jobs/#{action}", { ids: jobs.map(&:id) })
          rescue Error => e
            TOO_OLD.include?(e.code) ? jobs.each { remove(_1) } : raise
          end
        end
      end
    end
  end
end

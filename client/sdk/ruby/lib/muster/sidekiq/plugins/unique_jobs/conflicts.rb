# frozen_string_literal: true

module Muster
  module Sidekiq
    module Plugins
      module UniqueJobs
        # Refuses the values of on_conflict that cannot work, without waiting for a conflict.
        # @api private
        module Strategies
          class << self
            def check_loaded_classes
              classes = ObjectSpace.each_object(Sidekiq::ClassMethods).grep(Class).select(&:name)
              classes.each do |job_class|
                options = job_class.get_sidekiq_options.slice("lock", "lock_limit", "on_conflict")
                check({ **options, "class" => job_class.name }) if options["lock"]
              end
            end

            def check(payload)
              config = ::SidekiqUniqueJobs::LockConfig.new(payload)
              case UniqueJobs.type_of(payload)
              when :while_executing then check_server(payload, config.on_server_conflict.to_s)
              when :while_executing_reject then nil
              else check_client(payload, config.on_client_conflict.to_s)
              end
            end

            private

            # muster can park only a job that runs. A bulk that raises would lose the replaced job.
            # Which of several jobs the gem replaces depends on where they are stored in Redis.
            def check_client(payload, strategy)
              if strategy == "reject"
                refuse(payload, ":reject on the client", "`{ client: :log, server: :reject }`")
              elsif strategy == "replace" && payload["lock_limit"].to_i > 1
                refuse(payload, ":replace with a lock_limit above 1", ":log or :reschedule")
              elsif strategy == "replace" && Muster.current_bulk
                refuse(payload, ":replace within Muster.bulk", "perform_bulk")
              end
            end

            def check_server(payload, strategy)
              return unless strategy == "replace"

              refuse(payload, ":replace with `lock: :#{payload["lock"]}`", ":reschedule")
            end

            def refuse(payload, what, instead)
              option = "the sidekiq-unique-jobs conflict strategy #{what}"
              Checks.refuse("#{option} (used by #{payload["class"]})", instead)
            end
          end
        end

        # Checks each new job before it takes its lock.
        # @api private
        module ClientMiddleware
          def lock
            Strategies.check(item) if API.enabled? && !UniqueJobs.run_of(item)
            super
          end
        end

        # on_conflict: :reject, which calls no death handlers.
        # @api private
        module Reject
          def call
            return super unless UniqueJobs.run_of(item)

            raise Park.new("another job holds the lock #{item["lock_digest"]}", code: "conflict")
          end
        end

        # on_conflict: :replace
        # @api private
        module Replace
          # The block takes the lock. If a concurrent push wins it, the gem calls this once more.
          def call
            return super unless UniqueJobs.active? && !lock_digest.end_with?(":RUN")
            return if @replaced

            @replaced = Holder.all(lock_digest).find { |holder| remove_job(holder) }
            return super unless @replaced

            current = Holder.all(lock_digest).find { |holder| holder.jid == @replaced.jid }
            current&.release
            yield
          end

          private

          # A job in a spool is out of reach, so it only loses its lock. As on Redis, a job that
          # is running, or ready in another queue, is not replaced.
          def remove_job(holder)
            job = holder.unfinished_job
            return holder.spooled? unless job

            ready_in_same_queue = job.state == "ready" && job.queue == queue
            return unless job.state == "scheduled" || ready_in_same_queue

            Muster.api("POST", "jobs/#{job.id}/cancel?unless_running=true")
          rescue Error => e
            raise unless API::TOO_LATE.include?(e.code)
          end
        end
      end
    end
  end
end

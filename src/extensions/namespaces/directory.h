// Directory keeps this node's table of namespaces. A request reads only the Index record, and the table follows when
// that has changed, so the cost of a request does not depend on the number of namespaces.
//
// Thread safety: all methods may be called concurrently. The references must outlive the object.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/semaphore.h"
#include "base/log.h"
#include "base/mutex.h"
#include "extensions/namespaces/records.h"
#include "extensions/namespaces/robot_login.h"
#include "registry/record_reader.h"

namespace hansa::namespaces {

// A node that has found no Index does not look again for this long, so that a registry without namespaces pays for no
// barrier. The creation of the first namespace outwaits it, with a margin for the rates of clocks.
inline constexpr io::Duration unused_for = std::chrono::seconds(1);
inline constexpr io::Duration wait_for_first_namespace = unused_for + unused_for / 4;

inline constexpr io::Duration max_wait_for_load = std::chrono::seconds(30);
// A request stores its pending roles for this long. After a failure, as at a standby, no request tries for a while.
inline constexpr io::Duration max_wait_for_pending_roles = std::chrono::seconds(3);
inline constexpr io::Duration pending_roles_backoff = std::chrono::seconds(10);

// Remembers the result for each stored value, so that reading all records decodes only those that have changed.
struct CompiledNamespace {
  std::size_t hash = 0;  // Of the value, which has the random id of its commit.
  std::shared_ptr<const auth::NamespaceRules> rules;
};
using CompiledNamespaces = std::map<std::string, CompiledNamespace>;  // By key.

class Directory final : public auth::Namespaces {
 public:
  Directory(catalog::Catalog& catalog, registry::RecordReader& reader, RobotLogin& robots, Logger& log,
            auth::Audit audit = auth::Audit())
      : catalog_(catalog), reader_(reader), robots_(robots), log_(log), audit_(audit) {}

  bool are_unused() const override { return catalog_.boot_time().since_boot < unused_until_.load(); }
  bool were_unused_recently() const override { return catalog_.boot_time().since_boot < unused_in_view_until_.load(); }
  io::Task<Result<Current>> current(std::optional<auth::PassedBarrier> passed) override;
  io::Task<Result<auth::TablePtr>> recent() override;
  auth::TablePtr known() const override;
  io::Task<bool> bind_pending(const auth::Login& login, std::vector<std::string> names) override;
  auth::AuthMethod& robots() override { return robots_; }
  auth::CredentialResolver& robot_resolver() override { return robots_; }

  // Makes every node look at the Index for each request. Call it before a namespace is created. It waits if there has
  // never been one, and fails like catalog::Catalog::submit().
  io::Task<Result<void>> announce();

 private:
  // Makes the table that of the view. With `only_forward`, it keeps one that has more changes. It returns at once if
  // another load has meanwhile yielded the version `wanted`.
  io::Task<Result<auth::TablePtr>> load(bool only_forward, std::string wanted = {});
  Result<auth::TablePtr> load_now(bool only_forward);  // Blocks.
  io::Task<Result<auth::TablePtr>> during_outage(const registry::ReadPoint& point);
  io::Task<Result<void>> bind_each(const auth::Login& login, const std::vector<std::string>& names);
  void publish(auth::TablePtr table);

  catalog::Catalog& catalog_;
  registry::RecordReader& reader_;
  RobotLogin& robots_;
  Logger& log_;
  const auth::Audit audit_;
  const std::string index_key_{keys::index};
  std::atomic<io::Duration> unused_until_ = io::Duration::zero();  // In boot time, like the next.
  std::atomic<io::Duration> unused_in_view_until_ = io::Duration::zero();
  std::atomic<io::Duration> binds_from_ = io::Duration::zero();  // In boot time.
  io::Semaphore loading_{"loads of the namespaces", 1};
  CompiledNamespaces compiled_;  // Only for the task with the permit of `loading_`.
  mutable Mutex mutex_;
  auth::TablePtr table_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::namespaces

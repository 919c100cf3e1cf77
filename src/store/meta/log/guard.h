// Guard lets this node write the log only while the store's create-only writes work, and keeps a store that begins to
// ignore the condition from losing an acknowledged entry. docs/design/commit-log.md gives the rules and their reasons.
// Private to this module.
//
// Thread safety: use it on one executor. Calls may overlap.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/io/semaphore.h"
#include "base/io/wakeup.h"
#include "store/meta/log/health.h"
#include "store/meta/log/probes.h"

namespace hansa::meta::log {

class Guard {
 public:
  // `trim_point` returns the number of the newest known trim point.
  Guard(const StorePorts& ports, const StoreOptions& options, Health& health, std::function<std::uint64_t()> trim_point)
      : ports_(ports), options_(options), health_(health), trim_point_(std::move(trim_point)) {}

  // The test of a start, which also checks privacy. A flaw is not an error, but stops writes.
  io::Task<Result<Finding>> test_at_start();
  // Tests the store periodically while this node writes, and again while it has a flaw.
  io::Task<void> run();
  bool has_flaw() const { return verdict_ && !verdict_->flaw.empty(); }

  // Precedes every create. Fails while the store has a flaw, or has changed and cannot be tested.
  io::Task<Result<void>> admit_create();
  // Follows every successful create. After an error the caller must treat the outcome as unknown.
  io::Task<Result<void>> confirm_create(ItemName name, bool versioned);
  // Follows every read of an entry, and returns what the slot counts as holding.
  io::Task<Result<std::optional<std::string>>> confirm_entry(std::uint64_t number, VersionedItem item);

 private:
  enum class Reason : std::uint8_t {
    start,
    change,  // An answer differs from those of the last test. Clients wait.
    routine  // No client waits, so the probes keep to the limit of a key.
  };
  // Returns the result of a test that began after this call.
  io::Task<Result<Finding>> test(Reason reason);
  io::Task<Result<Finding>> run_probes(Reason reason);
  io::Task<Result<Finding>> race(ProbeOptions options);
  void conclude(const Finding& finding);
  io::Task<void> spot_check();
  io::Task<Result<bool>> accepts_existing_item();
  io::Task<Result<void>> check_without_original(std::uint64_t number);
  bool trusts_versions() const { return verdict_ && verdict_->versioned && !has_flaw() && !has_changed_; }
  bool is_unapplied(std::uint64_t entry) const;

  const StorePorts& ports_;
  const StoreOptions& options_;
  Health& health_;
  const std::function<std::uint64_t()> trim_point_;
  io::Semaphore testing_{"tests of the commit log's store", 1};
  io::Wakeup wakeup_;
  std::uint64_t tests_begun_ = 0;
  std::uint64_t last_test_ = 0;  // The number of the test that gave `last_result_`.
  Result<Finding> last_result_ = Finding();
  std::optional<Finding> verdict_;  // Of the last test that reached one.
  io::MonotonicTime checked_at_;    // When the last test or spot check began.
  bool has_passed_ = false;         // At some time in this process.
  bool has_failed_ = false;         // Likewise.
  bool has_changed_ = false;        // An answer has shown a change, and no test has reached a verdict since.
  bool has_written_ = false;        // Since `checked_at_`.
  std::uint64_t own_entry_ = 0;     // The entry whose create showed the change, until a test passes.
  std::uint64_t tested_entry_ = 0;  // The highest entry whose version has led to a test.
};

}  // namespace hansa::meta::log

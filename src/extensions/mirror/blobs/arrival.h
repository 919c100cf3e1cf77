// Arrival is the state of one blob on its way into one repository, for any number of waiting callers. It advances to a
// stage only when that repository may have the bytes by the rule in blob_loader.h.
//
// Thread safety: all methods are thread-safe. A waiter resumes on its own executor.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "base/io/wakeup.h"
#include "base/mutex.h"
#include "store/blob/chain/download_window.h"
#include "store/blob/fetch/partial_blob.h"

namespace hansa::mirror {

class Arrival {
 public:
  // Any stage but the last may be skipped.
  enum class Stage : std::uint8_t {
    starting,
    arriving,  // `partial` can be read.
    passing,   // The local store has failed. Clients need not wait for a second attempt to store the blob.
    verified,  // The local store has the whole blob.
    ended,     // The repository contains the blob, unless `error` is set.
  };
  struct State {
    Stage stage = Stage::starting;
    std::shared_ptr<blob::PartialBlob> partial;
    bool verified = false;                          // That stage was not skipped.
    bool store_failed = false;                      // Stage::passing was not skipped.
    std::optional<std::uint64_t> size;              // With `store_failed`, if it is known.
    std::shared_ptr<chain::DownloadWindow> window;  // Set if this node downloads the blob straight to a bucket.
    std::optional<Error> error;
  };

  std::atomic<bool> urgent = false;   // A client is waiting.
  std::atomic<bool> claimed = false;  // A client of this node has been counted as the cause of the download.

  State state() const {
    const MutexLock guard(mutex_);
    return state_;
  }

  void set_arriving(std::shared_ptr<blob::PartialBlob> partial) {
    const MutexLock guard(mutex_);
    state_.partial = std::move(partial);
    advance(Stage::arriving);
  }
  void set_passing(std::optional<std::uint64_t> size, std::shared_ptr<chain::DownloadWindow> window) {
    const MutexLock guard(mutex_);
    state_.partial = nullptr;
    state_.store_failed = true;
    state_.size = size;
    state_.window = std::move(window);
    advance(Stage::passing);
  }
  void set_verified() {
    const MutexLock guard(mutex_);
    state_.verified = true;
    advance(Stage::verified);
  }
  void set_ended(const Result<void>& result) {
    const MutexLock guard(mutex_);
    if (!result) state_.error = result.error();
    advance(Stage::ended);
  }

  // Waits for `stage` or a later one. Fails only with ErrorCode::cancelled.
  io::Task<Result<State>> wait(Stage stage) {
    const io::InPhase phase(co_await io::current_context(), io::Phase::upstream);
    const auto is_reached = [this, stage] {
      mutex_.assume_held();
      return state_.stage >= stage;
    };
    HANSA_CO_RETURN_IF_ERROR(co_await advanced_.wait(is_reached));
    co_return state();
  }

 private:
  void advance(Stage stage) HANSA_REQUIRES(mutex_) {
    state_.stage = std::max(state_.stage, stage);
    advanced_.notify();
  }

  mutable Mutex mutex_;
  State state_ HANSA_GUARDED_BY(mutex_);
  io::Condition advanced_{mutex_, "a blob that is being mirrored"};
};

}  // namespace hansa::mirror

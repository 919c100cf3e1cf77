// Separate queues for the transfers of blobs of different sizes, so that a manifest does not wait behind layers, nor an
// ordinary layer behind those of a large model (T8).
//
// Thread safety: may be used from any executor.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/bytes.h"
#include "base/io/semaphore.h"
#include "base/per_client_quota.h"

namespace hansa::blob {

// The transfer of a larger blob may occupy its place for minutes.
inline constexpr std::uint64_t max_ordinary_blob_size = 64 * MiB;
// How long a read waits for the earlier reads of the same client, each of which ends if the client stops reading.
inline constexpr io::Duration max_wait_behind_own_reads = std::chrono::hours(24);

class SizeQueues {
 public:
  // The numbers of permits for blobs of up to 64 KiB, of up to 1 MiB, of up to max_ordinary_blob_size, and of any size.
  using Counts = std::array<std::size_t, 4>;
  using Place = std::shared_ptr<const io::Semaphore::Permit>;

  // `what` names the work in error messages and must be a string literal.
  SizeQueues(std::string_view what, Counts counts) {
    for (std::size_t i = 0; i < counts.size(); ++i) queues_[i] = std::make_shared<Queue>(what, counts[i]);
  }
  SizeQueues(std::string_view what, std::size_t each) : SizeQueues(what, Counts{each, each, each, each}) {}

  io::Semaphore& of(std::uint64_t size) { return queues_[class_of(size)]->all; }
  // Works like Semaphore::take_in_turn(), for a transfer that lasts as long as its client takes to read. One `client`
  // gets at most three quarters of the places, so that a client that stops reading blocks no other. It is empty for the
  // node's own reads. The place may outlive this object.
  io::Task<Result<Place>> take(std::uint64_t size, std::string client) {
    const auto held = std::make_shared<Held>(queues_[class_of(size)]);
    if (!client.empty()) {
      HANSA_CO_TRY(auto share, co_await held->queue->shares.take(std::move(client), max_wait_behind_own_reads));
      held->share.emplace(std::move(share));
    }
    HANSA_CO_TRY(auto permit, co_await held->queue->all.take_in_turn());
    co_return Place(held, &held->permit.emplace(std::move(permit)));
  }

 private:
  struct Queue {
    Queue(std::string_view what, std::size_t count) : all(what, count), shares(what, default_client_quota(count)) {}
    io::Semaphore all;
    io::PerClientSemaphore shares;
  };
  struct Held {
    std::shared_ptr<Queue> queue;
    std::optional<io::PerClientSemaphore::Permit> share = std::nullopt;
    std::optional<io::Semaphore::Permit> permit = std::nullopt;
  };

  static std::size_t class_of(std::uint64_t size) {
    if (size <= MiB) return size <= 64 * KiB ? 0 : 1;
    return size <= max_ordinary_blob_size ? 2 : 3;
  }

  std::array<std::shared_ptr<Queue>, 4> queues_;
};

}  // namespace hansa::blob

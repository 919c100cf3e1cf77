// BodyMemory: what bodies that are held whole (pushed manifests, long lists) take of memory, of all requests together
// and of those of one client, so that many that stand still cannot take all of it. Thread-safe.
//
//   BodyMemory::Part part(memory, client);
//   HANSA_TRY(part.grow_to(body.size()));   // before the buffer grows
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "base/bytes.h"
#include "base/result.h"
#include "base/per_client_quota.h"
#include "base/mutex.h"

namespace hansa::api {

inline constexpr std::size_t default_body_memory = 128 * MiB;

class BodyMemory {
 public:
  explicit BodyMemory(std::size_t most = default_body_memory) : most_(most), of_one_(share_of_one(most), most) {}

  // What one request has. It is given back at its end, which comes before the end of the memory.
  class Part {
   public:
    Part(BodyMemory& memory, std::string client) : memory_(memory), client_(std::move(client)) {}
    ~Part();
    Part(const Part&) = delete;
    Part& operator=(const Part&) = delete;
    // too_many: others have it, or this client has as much as one may; nothing changed.
    Result<void> grow_to(std::size_t bytes);

   private:
    BodyMemory& memory_;
    std::string client_;
    std::size_t bytes_ = 0;
  };

 private:
  std::size_t most_;
  Mutex mutex_;  // guards what follows
  std::size_t taken_ = 0;
  PerClientQuota of_one_;
};

// The body of an answer, which counts as `part` says until it was sent.
std::shared_ptr<const std::string> counted_text(std::unique_ptr<BodyMemory::Part> part, std::string text);

}  // namespace hansa::api

// Prefetcher reads a blob without the cache. It requests the spans that its caller has announced in parallel, as far as
// memory allows, and otherwise streams them one after another. The bytes are NOT verified. It fails like ObjectSource.
// Private to this module.
//
// Thread safety: serves one caller on one executor.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "base/resource_budget.h"
#include "bucket/origin.h"

namespace hansa::bucket {

// The memory for requests that run ahead of their readers, in bytes: of all readers, and of one.
inline constexpr std::uint64_t max_prefetch_memory = 64 * MiB;
inline constexpr std::uint64_t max_prefetch_memory_per_reader = 20 * MiB;

class Prefetcher final : public StreamingReader {
 public:
  // Begins to fetch `spans`. Reads outside them request more and more at a time while they are sequential. `memory` has
  // max_prefetch_memory.
  Prefetcher(Environment& environment, ResourceBudget& memory, std::shared_ptr<Origin> origin,
             const std::vector<Span>& spans);
  ~Prefetcher() override;

  // Never returns bytes of two requests, and each request has whole chunks.
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;

 private:
  class Request;

  void plan(const std::vector<Span>& spans);
  void request_more();
  void drop_first_request();
  void skip_to(std::uint64_t offset);
  io::Task<Result<std::size_t>> stream(std::uint64_t offset, Bytes out);

  Environment& environment_;
  ResourceBudget& memory_;
  const std::shared_ptr<Origin> origin_;
  // The caller reads these three in their order.
  Span streamed_;  // What stream_ has yet to deliver.
  std::deque<std::shared_ptr<Request>> requested_;
  std::deque<Span> planned_;
  std::unique_ptr<io::ByteSource> stream_;
  std::uint64_t requested_memory_ = 0;
  std::uint64_t position_ = 0;  // The end of the last read.
  std::uint64_t read_ahead_ = 0;
};

}  // namespace hansa::bucket

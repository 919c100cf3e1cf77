// ReaderBody reads a blob in order, from an offset to its end. It serves one caller.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "base/io/byte_source.h"
#include "store/blob/store.h"

namespace hansa::blob {

class ReaderBody final : public io::ByteSource {
 public:
  ReaderBody(std::shared_ptr<BlobReader> reader, std::uint64_t offset) : reader_(std::move(reader)), offset_(offset) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (offset_ >= reader_->size()) co_return std::size_t{0};
    HANSA_CO_TRY(const std::size_t count, co_await reader_->read(offset_, out));
    offset_ += count;
    co_return count;
  }

 private:
  const std::shared_ptr<BlobReader> reader_;
  std::uint64_t offset_;
};

}  // namespace hansa::blob

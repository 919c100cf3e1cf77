#include "store/meta/sqlite/coalescing_file.h"

namespace hansa::meta::sqlite {

Result<void> CoalescingFile::flush() {
  if (buffer_.empty()) return {};
  auto written = file_->write(from_, buffer_);
  buffer_.clear();
  return written;
}

Result<void> CoalescingFile::write(std::uint64_t offset, ConstBytes data) {
  const bool follows = offset == from_ + buffer_.size();
  if (!follows || buffer_.size() + data.size() > max_coalesced_bytes) HANSA_RETURN_IF_ERROR(flush());
  if (buffer_.empty()) from_ = offset;
  buffer_.insert(buffer_.end(), data.begin(), data.end());
  return {};
}

Result<std::size_t> CoalescingFile::read(std::uint64_t offset, Bytes out) {
  HANSA_RETURN_IF_ERROR(flush());
  return file_->read(offset, out);
}

Result<void> CoalescingFile::sync() {
  HANSA_RETURN_IF_ERROR(flush());
  return file_->sync();
}

Result<void> CoalescingFile::truncate(std::uint64_t length) {
  HANSA_RETURN_IF_ERROR(flush());
  return file_->truncate(length);
}

Result<std::uint64_t> CoalescingFile::size() {
  HANSA_RETURN_IF_ERROR(flush());
  return file_->size();
}

}  // namespace hansa::meta::sqlite

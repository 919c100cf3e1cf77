#include "meta/sqlite/gathering_file.h"

namespace hansa::meta::sqlite {

Result<void> GatheringFile::flush() {
  if (gathered_.empty()) return {};
  auto written = file_->write(from_, gathered_);
  gathered_.clear();
  return written;
}

Result<void> GatheringFile::write(std::uint64_t offset, ConstBytes data) {
  const bool follows = offset == from_ + gathered_.size();
  if (!follows || gathered_.size() + data.size() > max_gathered_bytes) HANSA_CHECK(flush());
  if (gathered_.empty()) from_ = offset;
  gathered_.insert(gathered_.end(), data.begin(), data.end());
  return {};
}

Result<std::size_t> GatheringFile::read(std::uint64_t offset, Bytes out) {
  HANSA_CHECK(flush());
  return file_->read(offset, out);
}

Result<void> GatheringFile::sync() {
  HANSA_CHECK(flush());
  return file_->sync();
}

Result<void> GatheringFile::truncate(std::uint64_t length) {
  HANSA_CHECK(flush());
  return file_->truncate(length);
}

Result<std::uint64_t> GatheringFile::size() {
  HANSA_CHECK(flush());
  return file_->size();
}

}  // namespace hansa::meta::sqlite

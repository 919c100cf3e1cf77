#include "extensions/scan/database_archive.h"

#include <utility>

namespace hansa::scan {
namespace {

constexpr std::size_t unpack_step_bytes = MiB;
constexpr std::size_t max_database_entries = 100;

// Tells a fault of the archive from one of this node's disk.
Error unpack_error(const Error& cause) {
  if (cause.code == ErrorCode::too_large) return make_error(ErrorCode::invalid, cause.message);
  if (cause.code != ErrorCode::invalid) return cause;
  return make_error(ErrorCode::invalid, "the layer is not a complete tar.gz archive: " + cause.message);
}

}  // namespace

DatabaseArchive::DatabaseArchive(io::Disk& disk, DatabaseKind kind, std::string file, std::string directory)
    : disk_(disk),
      format_(format_of(kind)),
      file_(std::move(file)),
      directory_(std::move(directory)),
      reader_([this](Bytes out) { return read_file(out); },
              {.entries = max_database_entries, .bytes = max_database_file}),
      buffer_(unpack_step_bytes) {}

Result<std::size_t> DatabaseArchive::read_file(Bytes out) {
  if (!in_) {
    HANSA_TRY(in_, disk_.open(file_, io::OpenMode::read));
  }
  HANSA_TRY(const std::size_t count, in_->read(position_, out));
  position_ += count;
  return count;
}

Result<bool> DatabaseArchive::begin_entry() {
  const auto entry = reader_.next();
  if (!entry) return unpack_error(entry.error());
  if (!*entry) return false;
  in_entry_ = true;
  offset_ = 0;
  const std::string& name = (*entry)->path;
  if (name != format_.file && name != database_metadata_file) return true;
  HANSA_TRY(out_, disk_.open(directory_ + "/" + name, io::OpenMode::create_new));
  return true;
}

Result<bool> DatabaseArchive::step() {
  if (!in_entry_) {
    HANSA_TRY(const bool more, begin_entry());
    return !more;
  }
  const auto count = reader_.read(buffer_);
  if (!count) return unpack_error(count.error());
  const ConstBytes data(buffer_.data(), *count);
  in_entry_ = !data.empty();
  if (!out_) return false;
  if (data.empty()) {
    HANSA_RETURN_IF_ERROR(std::exchange(out_, nullptr)->sync());
    return false;
  }
  HANSA_RETURN_IF_ERROR(out_->write(offset_, data));
  out_->start_writeback(offset_, data.size());
  offset_ += data.size();
  return false;
}

}  // namespace hansa::scan

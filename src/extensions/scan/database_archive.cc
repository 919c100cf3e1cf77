#include "extensions/scan/database_archive.h"

#include <fmt/core.h>

#include <archive.h>
#include <archive_entry.h>

#include <string_view>
#include <utility>

namespace hansa::scan {
namespace {

constexpr std::size_t unpack_step_bytes = MiB;
constexpr std::size_t max_database_entries = 100;

}  // namespace

DatabaseArchive::DatabaseArchive(io::Disk& disk, DatabaseKind kind, std::string file, std::string directory)
    : disk_(disk),
      format_(format_of(kind)),
      file_(std::move(file)),
      directory_(std::move(directory)),
      reader_(nullptr, ::archive_read_free),
      buffer_(unpack_step_bytes) {}

Error DatabaseArchive::malformed() const {
  const char* reason = ::archive_error_string(reader_.get());
  return make_error(ErrorCode::invalid, std::string("the layer is not a complete tar.gz archive: ") +
                                            (reason != nullptr ? reason : "unknown error"));
}

Result<void> DatabaseArchive::open() {
  reader_.reset(::archive_read_new());
  ::archive_read_support_format_tar(reader_.get());
  ::archive_read_support_filter_gzip(reader_.get());
  if (::archive_read_open_filename(reader_.get(), file_.c_str(), unpack_step_bytes) != ARCHIVE_OK) return malformed();
  return {};
}

Result<bool> DatabaseArchive::begin_entry() {
  ::archive_entry* entry = nullptr;
  const int status = ::archive_read_next_header(reader_.get(), &entry);
  if (status == ARCHIVE_EOF) return false;
  if (status != ARCHIVE_OK && status != ARCHIVE_WARN) return malformed();
  if (++entries_ > max_database_entries) return make_error(ErrorCode::invalid, "the archive has too many entries");
  in_entry_ = true;
  offset_ = 0;
  const char* path = ::archive_entry_pathname(entry);
  std::string_view name = path != nullptr ? path : "";
  if (name.starts_with("./")) name.remove_prefix(2);
  if (name != format_.file && name != database_metadata_file) return true;
  HANSA_TRY(out_, disk_.open(directory_ + "/" + std::string(name), io::OpenMode::create_new));
  return true;
}

Result<bool> DatabaseArchive::step() {
  if (!reader_) HANSA_CHECK(open());
  if (!in_entry_) {
    HANSA_TRY(const bool more, begin_entry());
    return !more;
  }
  const la_ssize_t count = ::archive_read_data(reader_.get(), buffer_.data(), buffer_.size());
  if (count < 0) return malformed();
  const ConstBytes data(buffer_.data(), static_cast<std::size_t>(count));
  total_ += data.size();
  if (total_ > max_database_file) {
    return make_error(ErrorCode::invalid, fmt::format("the archive has more than {} bytes", max_database_file));
  }
  in_entry_ = !data.empty();
  if (!out_) return false;
  if (data.empty()) {
    HANSA_CHECK(std::exchange(out_, nullptr)->sync());
    return false;
  }
  HANSA_CHECK(out_->write(offset_, data));
  out_->start_writeback(offset_, data.size());
  offset_ += data.size();
  return false;
}

}  // namespace hansa::scan

#include "catalog/jobs/success_file.h"

#include <span>
#include <utility>

#include "base/io/every.h"
#include "base/json_fields.h"

namespace hansa::jobs {

Result<std::string> SuccessFile::read() const {
  HANSA_TRY(const auto file, disk_.open(path_, io::OpenMode::read));
  HANSA_TRY(const std::uint64_t size, file->size());
  std::string text(size <= max_success_file_bytes ? size : 0, ' ');
  HANSA_RETURN_IF_ERROR(file->read(0, std::as_writable_bytes(std::span(text))));
  return text;
}

Result<void> SuccessFile::write(const std::string& text) const {
  const std::string temporary = path_ + ".new";
  auto file = disk_.open(temporary, io::OpenMode::create);
  Result<void> written = file ? (*file)->write(0, as_bytes(text)) : file.error();
  if (written) written = (*file)->truncate(text.size());
  if (written) written = disk_.rename(temporary, path_);
  if (!written) static_cast<void>(disk_.remove(temporary));
  return written;
}

io::Task<void> SuccessFile::load() {
  auto work = [this] { return read(); };
  const auto text = co_await io::blocking(io::Pool::disk, std::move(work));
  catalog::JobTable::Successes earlier;
  if (text && read_json(parse_json(*text), earlier, Strictness::typed)) table_.add_earlier(std::move(earlier));
}

io::Task<void> SuccessFile::save() {
  auto work = [this, text = json_of(table_.successes()).dump()] { return write(text); };
  const auto written = co_await io::blocking(io::Pool::disk, std::move(work));
  // A disk that refuses this file also fails a health check.
  if (!written) log_.debug("failed to save the times of the jobs", {{"error", written.error().message}});
}

io::Task<void> SuccessFile::run() {
  return io::every(success_save_interval, [this] { return save(); });
}

}  // namespace hansa::jobs

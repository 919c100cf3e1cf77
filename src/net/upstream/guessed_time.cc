#include "net/upstream/guessed_time.h"

#include <absl/time/time.h>

#include <algorithm>

#include "base/io/wait.h"
#include "base/json.h"

namespace hansa::upstream {
namespace {

std::int64_t parse_build_date(const std::string& text) {
  absl::Time time;
  if (!absl::ParseTime(absl::RFC3339_full, text, &time, nullptr)) return 0;
  return std::max<std::int64_t>(absl::ToUnixMillis(time), 0);
}

io::Task<std::int64_t> build_date_of(const oci::Manifest& manifest, const ReadPart& read, std::size_t& parts_left) {
  std::int64_t date = 0;
  if (manifest.config && manifest.config->size <= max_dated_part_bytes) {
    const std::string text = (co_await read(*manifest.config)).value_or("");
    const auto parse = [&text] { return parse_build_date(json_string(parse_json(text), "created")); };
    date = co_await io::blocking(io::Pool::maintenance, parse);
  }
  const auto annotation = manifest.annotations.find("org.opencontainers.image.created");
  if (date == 0 && annotation != manifest.annotations.end()) date = parse_build_date(annotation->second);
  for (const oci::Descriptor& child : manifest.children) {
    if (date != 0 || parts_left == 0) break;
    if (child.size > max_dated_part_bytes) continue;
    --parts_left;
    const std::string text = (co_await read(child)).value_or("");
    const auto parse = [&] { return oci::parse_manifest(child.media_type, as_bytes(text)); };
    const auto parsed = co_await io::blocking(io::Pool::maintenance, parse);
    if (parsed) date = co_await build_date_of(*parsed, read, parts_left);
  }
  co_return date;
}

}  // namespace

io::Task<oci::PushTime> guess_push_time(oci::Manifest image, ReadPart read) {
  std::size_t parts_left = max_dated_parts;
  const std::int64_t date = co_await build_date_of(image, read, parts_left);
  co_return oci::PushTime{date, oci::PushTime::Basis::guessed};
}

}  // namespace hansa::upstream

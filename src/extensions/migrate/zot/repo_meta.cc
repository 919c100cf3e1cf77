#include "extensions/migrate/zot/repo_meta.h"

#include <algorithm>
#include <cstdint>
#include <protozero/pbf_reader.hpp>
#include <string>

namespace hansa::importer::zot {
namespace {

using protozero::pbf_reader;

constexpr auto varint = protozero::pbf_wire_type::varint;
constexpr auto nested = protozero::pbf_wire_type::length_delimited;
constexpr std::int64_t max_timestamp_seconds = 253'402'300'799;  // The end of the year 9999.

// Returns the last occurrence of a string or message field, as Protocol Buffers does, or empty text.
protozero::data_view bytes_field(protozero::data_view message, std::uint32_t number) {
  protozero::data_view value("");  // The default view is null, which protozero does not accept as input.
  for (pbf_reader reader(message); reader.next(number, nested);) value = reader.get_view();
  return value;
}

std::int64_t integer_field(protozero::data_view message, std::uint32_t number) {
  std::int64_t value = 0;
  for (pbf_reader reader(message); reader.next(number, varint);) value = reader.get_int64();
  return value;
}

// DescriptorStatistics has DownloadCount = 1 and LastPullTimestamp = 2. A Timestamp has seconds = 1.
catalog::PullCount decode_statistics(protozero::data_view statistics) {
  const std::int64_t seconds = integer_field(bytes_field(statistics, 2), 1);
  // zot's counter is a signed 32-bit number that wraps around.
  return {.pulls = static_cast<std::uint32_t>(integer_field(statistics, 1)),
          .last_ms = std::clamp<std::int64_t>(seconds, 0, max_timestamp_seconds) * 1000,
          .measured_ms = 0};
}

// RepoMeta has the maps Tags = 2 and Statistics = 3. A map entry has key = 1 and value = 2, and a TagDescriptor has
// Digest = 2.
catalog::PullCounts decode_repo_meta(protozero::data_view message) {
  catalog::PullCounts counts;
  for (pbf_reader reader(message); reader.next(3, nested);) {
    const auto entry = reader.get_view();
    const catalog::PullCount count = decode_statistics(bytes_field(entry, 2));
    const std::string digest = bytes_field(entry, 1).to_string();
    if (count.pulls > 0 && oci::Digest::parse(digest)) counts[digest] = count;
  }
  for (pbf_reader reader(message); reader.next(2, nested);) {
    const auto entry = reader.get_view();
    const std::string tag = bytes_field(entry, 1).to_string();
    const auto found = counts.find(bytes_field(bytes_field(entry, 2), 2).to_string());
    if (found != counts.end() && oci::Tag::parse(tag)) counts[":" + tag] = found->second;
  }
  return counts;
}

}  // namespace

Result<catalog::PullCounts> decode_download_counts(std::string_view message) {
  try {
    return decode_repo_meta({message.data(), message.size()});
  } catch (const protozero::exception& error) {
    return make_error(ErrorCode::corrupt, std::string("the record is not a RepoMeta message: ") + error.what());
  }
}

}  // namespace hansa::importer::zot

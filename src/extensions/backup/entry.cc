#include "extensions/backup/entry.h"

#include <fmt/core.h>

#include <array>
#include <ranges>
#include <utility>
#include <vector>

#include "base/strings.h"

namespace hansa::backup {
namespace {

using Words = std::vector<std::string_view>;

Error malformed_entry() {
  return make_error(ErrorCode::corrupt, "an entry of the metadata is malformed");
}

// Parses the words from `first` to the last, of which there must be `count`.
template <std::size_t count>
Result<std::array<std::uint64_t, count>> numbers_from(const Words& words, std::size_t first) {
  if (words.size() != first + count) return malformed_entry();
  std::array<std::uint64_t, count> numbers{};
  for (std::size_t i = 0; i < count; ++i) {
    const auto number = strings::parse_number<std::uint64_t>(words[first + i]);
    if (!number) return malformed_entry();
    numbers[i] = *number;
  }
  return numbers;
}

Result<std::optional<Entry>> take_record(const Words& words, std::string_view& rest) {
  HANSA_TRY(const auto numbers, numbers_from<3>(words, 1));
  const auto [revision, key, value] = numbers;
  if (key == 0 || key > max_record_bytes || value > max_record_bytes) return malformed_entry();
  if (rest.size() <= key + value) return std::optional<Entry>();
  if (rest[key + value] != '\n') return malformed_entry();
  RecordEntry record{std::string(rest.substr(0, key)), std::string(rest.substr(key, value)), revision};
  rest.remove_prefix(key + value + 1);
  return std::optional<Entry>(std::move(record));
}

// `rest` is the text after the first line of the entry.
Result<std::optional<Entry>> take_after_line(const Words& words, std::string_view& rest) {
  if (words.empty()) return malformed_entry();
  if (words[0] == "r") return take_record(words, rest);
  if (words[0] == "c") {
    HANSA_TRY(const auto n, numbers_from<6>(words, 1));
    return std::optional<Entry>(Contents{n[0], n[1], n[2], n[3], n[4], n[5]});
  }
  if (words[0] != "b") return malformed_entry();
  HANSA_TRY(const auto size, numbers_from<1>(words, 3));
  const auto repository = oci::RepositoryName::parse(words[1]);
  const auto digest = oci::Digest::parse(words[2]);
  if (!repository || !digest) return malformed_entry();
  return std::optional<Entry>(BlobEntry{*repository, *digest, size[0]});
}

template <class... Numbers>
std::string line_of(std::string start, Numbers... numbers) {
  ((start += fmt::format(" {}", numbers)), ...);
  return start + "\n";
}

}  // namespace

std::string encode_entry(const Entry& entry) {
  if (const auto* record = std::get_if<RecordEntry>(&entry)) {
    return line_of("r", record->revision, record->key.size(), record->value.size()) + record->key + record->value +
           "\n";
  }
  if (const auto* blob = std::get_if<BlobEntry>(&entry)) {
    return line_of("b " + blob->repository.text() + " " + blob->digest.text(), blob->size);
  }
  const auto& all = std::get<Contents>(entry);
  return line_of("c", all.records, all.blobs, all.bytes, all.repositories, all.tags, all.gc_clock_ms);
}

Result<std::optional<Entry>> take_entry(std::string_view& text) {
  const std::size_t end = text.substr(0, max_entry_line).find('\n');
  if (end == std::string_view::npos) {
    if (text.size() >= max_entry_line) return malformed_entry();
    return std::optional<Entry>();
  }
  Words words;
  for (const auto word : std::views::split(text.substr(0, end), ' ')) words.emplace_back(word);
  std::string_view rest = text.substr(end + 1);
  HANSA_TRY(auto entry, take_after_line(words, rest));
  if (entry) text = rest;
  return entry;
}

}  // namespace hansa::backup

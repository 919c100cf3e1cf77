// Reads records by their key or by a prefix of it. The functions accept a snapshot of the catalog or of a store.
//
//   HANSA_TRY(const std::optional<TagRecord> tag, find_record<TagRecord>(view, keys::tag(name, latest)));
//
// They fail with the errors of the store. Those that name a record type also fail as decode() does (records/codec.h),
// so a caller that skips unreadable records reads values and decodes them itself.
//
// Thread safety: the rule of the snapshot applies. Use it from one thread, and never across a suspension point.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "catalog/records/codec.h"
#include "store/meta/store.h"

namespace hansa::catalog {

template <class Record>
struct Stored {  // A record with the revisions at which it was created and last modified.
  Record record;
  meta::Revision create = 0;
  meta::Revision mod = 0;
};

// Returns nullopt if the key is absent. `decoder` lets a DecodeCache take the place of decode().
template <class Record, class Decoder = Result<Record> (*)(std::string_view)>
Result<std::optional<Stored<Record>>> find_stored(meta::Snapshot& view, std::string_view key,
                                                  Decoder decoder = decode<Record>) {
  HANSA_TRY(const auto found, view.get(key));
  if (found == nullptr) return std::nullopt;
  HANSA_TRY(Record record, decoder(found->value));
  return Stored<Record>{std::move(record), found->create, found->mod};
}

// Like find_stored(), without the revisions.
template <class Record>
Result<std::optional<Record>> find_record(meta::Snapshot& view, std::string_view key) {
  HANSA_TRY(auto stored, find_stored<Record>(view, key));
  if (!stored) return std::nullopt;
  return std::move(stored->record);
}

// Like find_stored(), but an absent key yields a default record at revision 0, which a compare takes for "absent".
template <class Record>
Result<Stored<Record>> find_or_default(meta::Snapshot& view, std::string_view key) {
  HANSA_TRY(auto stored, find_stored<Record>(view, key));
  return std::move(stored).value_or(Stored<Record>{});
}

Result<bool> has_record(meta::Snapshot& view, std::string_view key);
// Returns true if any key starts with `prefix`.
Result<bool> has_records(meta::Snapshot& view, std::string_view prefix);

// The number of values that a scan holds in memory, unless its caller chooses another.
inline constexpr std::size_t records_per_scan_page = 64;

// Reads the keys that start with a prefix, in byte order and one page at a time. The scan holds no snapshot, so the
// caller may suspend between pages and pass a new one. The scan then misses keys that are added before its position.
class RecordScan {
 public:
  // `after` is a whole key and is exclusive. REQUIRES: `page_size` is positive.
  explicit RecordScan(std::string_view prefix, std::size_t page_size = records_per_scan_page, std::string after = {})
      : prefix_(prefix), page_size_(page_size), after_(std::move(after)) {}

  // Returns the next page. The last one is not full, and may be empty. An error leaves the position unchanged.
  Result<std::vector<meta::KeyValue>> next(meta::Snapshot& view);
  bool done() const { return done_; }

 private:
  std::string prefix_;
  std::size_t page_size_;
  std::string after_;
  bool done_ = false;
};

// Runs a whole RecordScan on one snapshot. The first error of `visit` ends it and is returned.
Result<void> for_each_value(meta::Snapshot& view, std::string_view prefix,
                            const std::function<Result<void>(const meta::KeyValue&)>& visit);

// Like for_each_value(), and also passes the decoded record.
template <class Record>
Result<void> for_each_record(meta::Snapshot& view, std::string_view prefix,
                             const std::function<Result<void>(const meta::KeyValue&, Record)>& visit) {
  return for_each_value(view, prefix, [&visit](const meta::KeyValue& stored) -> Result<void> {
    HANSA_TRY(Record record, decode<Record>(stored.value));
    return visit(stored, std::move(record));
  });
}

}  // namespace hansa::catalog

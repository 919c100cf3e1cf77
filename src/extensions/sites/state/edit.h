// AccessEdit collects the writes of one commit. Its reads see its own writes, so several records can share an index
// or a counter, and the commit applies only if all that it has read is unchanged.
//
// The methods fail with the errors of the store, and with ErrorCode::corrupt for a record that cannot be decoded.
//
// Thread safety: use it within one call of a planner.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "catalog/plan/plan.h"
#include "extensions/sites/state/entry.h"

namespace hansa::sites {

// The catalog::Author::method of the plans that apply entries. guard_access() leaves those alone.
inline constexpr std::string_view exchange_method = "exchange_of_access";

// Returns an entry without a value if none is stored.
Result<Entry> read_entry(meta::Snapshot& view, const std::string& key);
// Returns null if the key is absent.
Result<Json> read_object(meta::Snapshot& view, const std::string& key);

class AccessEdit {
 public:
  explicit AccessEdit(const catalog::Planning& planning) : planning_(planning) {}

  const catalog::Planning& planning() const { return planning_; }
  std::int64_t now_ms() const { return io::unix_ms(planning_.wall); }

  // A value is an object without the operation id, or null for an absent key. A put of the stored value writes nothing.
  Result<Json> get(const std::string& key);
  Result<void> put(const std::string& key, Json value);
  Result<Json> peek(const std::string& key) const;  // Like get(), but the commit does not depend on it.

  template <class Record>
  Result<Record> get_record(const std::string& key) {
    HANSA_TRY(const Json value, get(key));
    return value.is_null() ? Result<Record>(Record{}) : catalog::decode<Record>(format_json(value));
  }
  template <class Record>
  Result<void> put_record(const std::string& key, const Record& record) {
    return put(key, parse_json(Record::codec.write(record, "")));
  }

  Result<std::optional<Pairing>> pairing();
  Result<void> put_pairing(const Pairing& pairing);
  Result<Entry> entry(const std::string& key);
  Result<void> put_entry(const Entry& entry) { return put_record(std::string(entry_prefix) + entry.key, entry); }
  // A mark is an empty record whose key is `prefix` and `key`.
  Result<bool> has_mark(std::string_view prefix, const std::string& key);
  Result<void> set_mark(std::string_view prefix, const std::string& key, bool present);

  // Adds the writes to `commit`, with the records through which nodes notice changed namespaces and trusted keys.
  Result<void> add_to(meta::Commit& commit) const;
  // Returns an empty plan if nothing has changed.
  Result<catalog::Plan> finish() const;

 private:
  struct Slot {
    meta::Revision mod = 0;
    Json stored;
    Json wanted;
  };

  const catalog::Planning& planning_;
  std::map<std::string, Slot> slots_;
};

}  // namespace hansa::sites

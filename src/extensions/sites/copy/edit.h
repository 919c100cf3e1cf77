// AccessEdit collects the writes of one commit. Its reads see its own writes, so several records can share an index
// or a counter, and the commit applies only if all that it has read is unchanged.
//
// The methods fail with the errors of the store, and with ErrorCode::corrupt for a record that cannot be decoded.
//
// Thread safety: use it within one call of a planner.
#pragma once

#include <map>
#include <string>

#include "catalog/plan/plan.h"
#include "extensions/sites/state/items.h"

namespace hansa::sites {

class AccessEdit {
 public:
  explicit AccessEdit(const catalog::Planning& planning) : planning_(planning) {}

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

  // A mark is a record without fields.
  Result<void> set_mark(const std::string& key, bool present);

  // Adds the records through which nodes notice changed namespaces and trusted keys.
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

// What the lists of sessions and of API keys have in common.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "catalog/catalog.h"
#include "extensions/accounts/records.h"
#include "registry/auth/access.h"

namespace hansa::accounts {

inline constexpr std::size_t max_page_size = 1000;
inline constexpr std::size_t max_user_agent_bytes = 256;  // A longer one is stored in part.

struct ListQuery {
  std::string user = {};   // Empty for all users.
  std::string after = {};  // The id after which the page starts.
  std::size_t limit = max_page_size;
};

template <class Record>
struct Page {
  std::vector<Record> records;  // In the order of their ids.
  std::string next;             // The value of ListQuery::after for the next page, or empty at the end.
};

// A session or a key that has been presented, with the record of its owner. Both are null if it is unknown or expired.
template <class Record>
struct Credential {
  std::shared_ptr<const Record> record = nullptr;
  std::shared_ptr<const UserRecord> owner = nullptr;
  std::optional<auth::PassedBarrier> barrier = std::nullopt;       // nullopt during an outage of the metadata store.
  std::string_view refusal = "it is unknown or has been revoked";  // Why `record` is null. A constant, for the log.

  explicit operator bool() const { return record != nullptr; }
  // Returns the groups of the owner's latest login.
  std::vector<std::string> groups() const {
    const auto found = owner->groups.find(record->origin);
    return found == owner->groups.end() ? std::vector<std::string>() : found->second;
  }
};

// Returns a page of SessionRecords or ApiKeyRecords from the local view, without those that cannot be decoded. The
// query runs on a pool thread.
template <class Record>
io::Task<Result<Page<Record>>> list_records(catalog::Catalog& catalog, ListQuery query);

}  // namespace hansa::accounts

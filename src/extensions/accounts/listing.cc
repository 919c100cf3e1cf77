#include "extensions/accounts/listing.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "base/io/wait.h"
#include "catalog/catalog.h"

namespace hansa::accounts {
namespace {

// Returns at most `limit` stored values in key order.
Result<std::vector<meta::KeyValue>> listed_values(catalog::Snapshot& view, const ListQuery& query, bool sessions,
                                                  std::size_t limit) {
  const std::string prefix(sessions ? keys::session_prefix : keys::api_key_prefix);
  if (query.user.empty()) return view.range(prefix, query.after.empty() ? "" : prefix + query.after, limit);
  std::vector<meta::KeyValue> values;
  HANSA_TRY(auto user, catalog::find_record<UserRecord>(view, keys::user(query.user)));
  if (!user) return values;
  std::vector<std::string>& ids = sessions ? user->sessions : user->api_keys;
  std::ranges::sort(ids);
  for (auto id = std::ranges::upper_bound(ids, query.after); id != ids.end() && values.size() < limit; ++id) {
    HANSA_TRY(const auto stored, view.get(prefix + *id));
    if (stored != nullptr) values.push_back(std::move(*stored));
  }
  return values;
}

}  // namespace

template <class Record>
io::Task<Result<Page<Record>>> list_records(catalog::Catalog& catalog, ListQuery query) {
  auto read = [&](catalog::Snapshot& view) -> Result<Page<Record>> {
    const std::size_t limit = std::clamp<std::size_t>(query.limit, 1, max_page_size);
    HANSA_TRY(auto values, listed_values(view, query, std::is_same_v<Record, SessionRecord>, limit + 1));
    Page<Record> page;
    if (values.size() > limit) {
      values.pop_back();
      page.next = values.back().key.substr(values.back().key.rfind('/') + 1);
    }
    for (const meta::KeyValue& stored : values) {
      if (auto record = catalog::decode<Record>(stored.value)) page.records.push_back(*std::move(record));
    }
    return page;
  };
  co_return co_await catalog.read(catalog::Freshness::local, io::Pool::query, std::move(read));
}

template io::Task<Result<Page<SessionRecord>>> list_records(catalog::Catalog&, ListQuery);
template io::Task<Result<Page<ApiKeyRecord>>> list_records(catalog::Catalog&, ListQuery);

}  // namespace hansa::accounts

#include "catalog/plan/speculation.h"

#include <algorithm>
#include <vector>

namespace hansa::catalog {
namespace {

struct ReadSet {
  std::vector<meta::Compare> records;
  bool comparable = true;  // False if the planner made a query that no compare can validate.
};

bool has_compare(const meta::Commit& commit, const meta::Compare& wanted) {
  return std::ranges::any_of(commit.compares, [&wanted](const meta::Compare& compare) {
    return compare.key == wanted.key && compare.field == wanted.field && compare.equals == wanted.equals;
  });
}

}  // namespace

class Speculation::Guess final : public meta::sqlite::ReadTransaction, private meta::sqlite::Connection {
 public:
  Guess(Speculation& owner, ReadSet& read_set) : owner_(owner), read_set_(read_set) {}

  Result<std::unique_ptr<meta::KeyValue>> get(std::string_view key) override {
    std::unique_ptr<meta::KeyValue> record;
    if (split_key(key).kind != KeyKind::link) {
      HANSA_TRY(record, owner_.recall(key));
    }
    read_set_.records.push_back({.key = std::string(key), .equals = record == nullptr ? 0 : record->mod});
    return record;
  }
  Revision revision() const override {
    read_set_.comparable = false;
    return 0;
  }
  Result<std::vector<meta::KeyValue>> range(std::string_view, std::string_view, std::size_t) override {
    return refuse();
  }
  meta::sqlite::Connection& connection() override { return *this; }

 private:
  Result<meta::sqlite::Statement> prepare(std::string_view) override { return refuse(); }
  Result<void> execute(std::string_view) override { return refuse(); }
  std::int64_t changes() const override { return 0; }
  std::int64_t last_insert_id() const override { return 0; }
  Error refuse() {
    read_set_.comparable = false;
    return make_error(ErrorCode::unsupported, "this query needs a snapshot");
  }

  Speculation& owner_;
  ReadSet& read_set_;
};

std::optional<Plan> Speculation::plan(const std::function<Result<Plan>(Snapshot&)>& planner) {
  ReadSet read_set;
  Snapshot guess(std::make_unique<Guess>(*this, read_set), decoded_);
  auto planned = planner(guess);
  if (!planned || !planned->commit || !read_set.comparable) return std::nullopt;
  for (meta::Compare& record : read_set.records) {
    if (!has_compare(*planned->commit, record)) planned->commit->compares.push_back(std::move(record));
  }
  return *std::move(planned);
}

void Speculation::forget() {
  const MutexLock guard(mutex_);
  records_.clear();
}

// Absence is not cached, because this commit may create the record.
Result<std::unique_ptr<meta::KeyValue>> Speculation::recall(std::string_view key) {
  {
    const MutexLock guard(mutex_);
    if (const auto known = records_.find(key); known != records_.end()) {
      return std::make_unique<meta::KeyValue>(known->second);
    }
  }
  HANSA_TRY(const auto now, read_());
  HANSA_TRY(auto record, now->get(key));
  if (record == nullptr) return record;
  const MutexLock guard(mutex_);
  if (records_.size() == max_remembered_records) records_.clear();
  records_.insert_or_assign(record->key, *record);
  return record;
}

}  // namespace hansa::catalog

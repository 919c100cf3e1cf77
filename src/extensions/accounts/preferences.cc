#include "extensions/accounts/preferences.h"

#include <fmt/core.h>

#include <algorithm>
#include <span>
#include <utility>

#include "extensions/accounts/stored.h"

namespace hansa::accounts {
namespace {

constexpr std::size_t marks_per_commit = 100;

// Collects changes to the marks of one user, and to the star counts that follow from them.
class MarksEdit {
 public:
  static Result<MarksEdit> begin(const catalog::Planning& planning, std::string_view user, Mark mark) {
    MarksEdit edit(planning, user, mark);
    HANSA_TRY(auto record, catalog::find_for_update<MarksRecord>(planning.view, edit.key_, edit.commit_));
    edit.record_ = std::move(record).value_or(MarksRecord{});
    return edit;
  }

  bool has(const std::string& repository) { return std::ranges::binary_search(names(), repository); }
  bool is_full() { return names().size() >= max_marks_per_user; }

  // Call it at most once for each repository.
  Result<void> toggle(const std::string& repository) {
    const bool set = !has(repository);
    const auto position = std::ranges::lower_bound(names(), repository);
    if (set) {
      names().insert(position, repository);
    } else {
      names().erase(position);
    }
    changed_ = true;
    return mark_ == Mark::star ? count_star(repository, set) : Result<void>{};
  }

  // The record stays even if it is empty, because its operation id settles a commit with an unknown outcome.
  catalog::Plan finish() && {
    if (changed_) catalog::put_record(commit_, key_, record_);
    return catalog::plan_of(std::move(commit_));
  }

 private:
  MarksEdit(const catalog::Planning& planning, std::string_view user, Mark mark)
      : view_(&planning.view), key_(keys::marks(user)), mark_(mark), commit_(catalog::empty_commit(planning)) {}

  std::vector<std::string>& names() { return mark_ == Mark::star ? record_.stars : record_.bookmarks; }

  Result<void> count_star(const std::string& repository, bool set) {
    const std::string key = std::string(star_count_prefix) + repository;
    HANSA_TRY(const auto stored, catalog::find_for_update<StarCountRecord>(*view_, key, commit_));
    StarCountRecord stars = stored.value_or(StarCountRecord{});
    if (!set && stars.count <= 1) {
      commit_.deletes.push_back(key);
      return {};
    }
    stars.count = set ? stars.count + 1 : stars.count - 1;
    catalog::put_record(commit_, key, stars);
    return {};
  }

  catalog::Snapshot* view_;
  std::string key_;
  Mark mark_;
  meta::Commit commit_;
  MarksRecord record_;
  bool changed_ = false;
};

Result<catalog::Plan> plan_add_marks(const catalog::Planning& planning, std::string_view user, Mark mark,
                                     std::span<const std::string> names, std::size_t& added) {
  added = 0;
  HANSA_TRY(auto edit, MarksEdit::begin(planning, user, mark));
  for (const std::string& name : names) {
    if (edit.is_full() || edit.has(name) || !oci::RepositoryName::parse(name)) continue;
    HANSA_RETURN_IF_ERROR(edit.toggle(name));
    ++added;
  }
  return std::move(edit).finish();
}

}  // namespace

std::uint64_t decode_star_count(std::string_view value) {
  return catalog::decode<StarCountRecord>(value).value_or(StarCountRecord{}).count;
}

io::Task<Result<bool>> Preferences::toggle(std::string user, Mark mark, oci::RepositoryName repository) {
  bool set = false;
  catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(auto edit, MarksEdit::begin(planning, user, mark));
    set = !edit.has(repository.text());
    if (set && edit.is_full()) {
      return make_error(ErrorCode::too_many, Subject::request,
                        fmt::format("a user may have at most {}{}; remove one first", max_marks_per_user,
                                    mark == Mark::star ? " stars" : " bookmarks"));
    }
    HANSA_RETURN_IF_ERROR(edit.toggle(repository.text()));
    return std::move(edit).finish();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(planner)));
  co_return set;
}

io::Task<Result<std::size_t>> Preferences::add(std::string user, Marks marks) {
  std::size_t total = 0;
  for (const Mark mark : {Mark::star, Mark::bookmark}) {
    const std::span<const std::string> names(mark == Mark::star ? marks.stars : marks.bookmarks);
    const auto plan = [&](const catalog::Planning& planning, std::span<const std::string> batch, std::size_t& added) {
      return plan_add_marks(planning, user, mark, batch, added);
    };
    HANSA_CO_TRY(const std::size_t count, co_await add_in_batches(catalog_, names, marks_per_commit, plan));
    total += count;
  }
  co_return total;
}

Result<Marks> Preferences::marks_of(std::string_view user) {
  HANSA_TRY(auto record, catalog_.read(catalog::find_record<MarksRecord>, keys::marks(user)));
  return record ? Marks{std::move(record->stars), std::move(record->bookmarks)} : Marks{};
}

}  // namespace hansa::accounts

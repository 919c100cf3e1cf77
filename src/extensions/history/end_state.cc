#include "extensions/history/end_state.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/io/wait.h"
#include "catalog/query/former_order.h"
#include "catalog/query/usage.h"

namespace hansa::history {
namespace {

using catalog::History;
using catalog::Snapshot;
using SizesByDigest = std::map<oci::Digest, std::uint64_t>;

constexpr std::size_t rows_per_read = 200;

Result<void> spend_rows(std::size_t& left, std::size_t rows) {
  if (rows > left) return make_error(ErrorCode::too_many, "there are too many tags and manifests");
  left -= rows;
  return {};
}

// Calls `step` until it returns true, with a new snapshot every few calls. Other queries run in between.
io::Task<Result<void>> read_in_steps(catalog::Catalog& catalog, std::function<Result<bool>(Snapshot&)> step) {
  auto some = [&]() -> Result<bool> {
    return catalog.read([&](catalog::Snapshot& view) -> Result<bool> {
      for (std::size_t i = 0; i < rows_per_read; ++i) {
        HANSA_TRY(const bool done, step(view));
        if (done) return true;
      }
      return false;
    });
  };
  co_return co_await io::until_done(io::Pool::query, std::move(some));
}

std::uint64_t total_size(const SizesByDigest& sizes) {
  std::uint64_t total = 0;
  for (const auto& [digest, size] : sizes) total += size;
  return total;
}

// Collects the sizes of what the tags of one repository lead to after `edits`.
class TaggedContent {
 public:
  TaggedContent(const oci::RepositoryName& name, const maintenance::TagEdits& edits, Moment moment,
                std::size_t& rows_left)
      : name_(name), edits_(edits), moment_(std::move(moment)), rows_left_(rows_left) {
    for (const auto& [tag, record] : edits) {
      if (record) add_image(record->digest);
    }
  }

  void add_image(const oci::Digest& digest) {
    if (seen_.insert(digest).second) open_.push_back(digest);
  }

  // Examines one image or one tag. Returns true at the end.
  Result<bool> step(Snapshot& view) {
    if (!open_.empty()) {
      HANSA_RETURN_IF_ERROR(add_sizes(view, open_.back()));
      open_.pop_back();
      return false;
    }
    HANSA_RETURN_IF_ERROR(spend_rows(rows_left_, 1));
    HANSA_TRY(const auto tags, view.tag_details(name_, after_, 1));
    for (const catalog::TagDetail& one : tags) {
      after_ = one.tag.text();
      if (!edits_.contains(one.tag)) add_image(one.record.digest);
    }
    return tags.empty();
  }

  SizesByDigest sizes;

 private:
  Result<void> add_sizes(Snapshot& view, const oci::Digest& image) {
    HANSA_TRY(const ImageContent content, content_of(view, name_, image, moment_));
    // A partial image ends the measurement, because too small a sum would let the restore exceed the quota.
    if (content.truncated) return make_error(ErrorCode::too_many, "an image has too many parts");
    HANSA_RETURN_IF_ERROR(spend_rows(rows_left_, content.examined));
    for (const oci::Digest& part : content.reached) {
      HANSA_TRY(auto references, view.references(name_, part));
      references->blobs.push_back(part);  // content_of() has found them loaded.
      for (const oci::Digest& blob : references->blobs) {
        if (sizes.contains(blob)) continue;
        HANSA_TRY(sizes[blob], view.size_of(blob));
      }
    }
    return {};
  }

  const oci::RepositoryName& name_;
  const maintenance::TagEdits& edits_;
  const Moment moment_;
  std::size_t& rows_left_;
  std::set<oci::Digest> seen_;
  std::vector<oci::Digest> open_;
  std::string after_;
};

// Returns true if no tag, index or subject leads to the manifest.
Result<bool> stands_alone(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(const auto present, view.manifest(name, digest));
  HANSA_TRY(const auto deleted, view.tombstone(name, digest));
  HANSA_TRY(const auto users, History(view).users_of(digest, &name, 2));
  return !present && deleted && !deleted->record.manifest.owning_subject() && users.size() == 1;
}

}  // namespace

bool EndState::is_immutable(const oci::RepositoryName& name, const oci::Tag& tag, const oci::Digest& digest) const {
  return rules_ != nullptr && rules_->is_immutable && rules_->is_immutable(name, tag, digest);
}

// Leaves out a change that the restore will not make, so that no space counts as freed by it.
Result<void> EndState::add_edit(Snapshot& view, const oci::RepositoryName& name, const oci::Tag& tag,
                                const std::optional<oci::Digest>& target, maintenance::TagEdits& edits) const {
  HANSA_TRY(const auto current, view.tag(name, tag));
  if (current && (current->manifest.digest == target || is_immutable(name, tag, current->manifest.digest))) return {};
  if (!target) {
    if (current && request_.remove_newer && who_.may(auth::Action::remove, name)) edits[tag] = std::nullopt;
    return {};
  }
  if (!who_.may(current ? auth::Action::update : auth::Action::create, name)) return {};
  HANSA_TRY(const auto present, view.manifest(name, *target));
  HANSA_TRY(const bool kept, History(view).keeps_tombstone(name, *target));
  if (!present && !kept) return {};
  HANSA_TRY(const catalog::PushOrder order, former_order(view, name, *target, tag));
  catalog::TagRecord& record = edits[tag].emplace();
  record.digest = *target;
  set_push_order(record, order);
  HANSA_TRY(const catalog::PushTime time, former_push_time(view, name, *target, tag));
  set_push_time(record, time);
  return {};
}

io::Task<Result<maintenance::TagEdits>> EndState::edits_of(const oci::RepositoryName& name, std::size_t& rows_left) {
  maintenance::TagEdits edits;
  if (request_.repository ? name != *request_.repository : !(name.text() + "/").starts_with(request_.name_space + "/"))
    co_return edits;
  std::string after;
  auto next = [&](Snapshot& view) -> Result<bool> {
    if (request_.tag || request_.digest) {
      for (const RestoreStep& step : page_.steps) {
        if (step.tag) HANSA_RETURN_IF_ERROR(add_edit(view, name, *step.tag, step.target, edits));
      }
      return true;
    }
    HANSA_TRY(after, History(view).next_changed_name(name, after));
    const auto tag = oci::Tag::parse(after);
    if (!tag) return true;  // The names of manifests follow all tags.
    HANSA_RETURN_IF_ERROR(spend_rows(rows_left, 1));
    HANSA_TRY(const auto change, History(view).first_change_of(name, after, *request_.to_ms));
    if (change) HANSA_RETURN_IF_ERROR(add_edit(view, name, *tag, change->from, edits));
    return false;
  };
  HANSA_CO_RETURN_IF_ERROR(co_await read_in_steps(catalog_, next));
  co_return edits;
}

io::Task<Result<std::uint64_t>> EndState::measure(std::string name_space) {
  SizesByDigest sizes;
  std::size_t rows_left = max_measured_rows;
  for (std::string repository = name_space; catalog::namespace_of(repository) == name_space;) {
    HANSA_CO_TRY(const auto name, oci::RepositoryName::parse(repository));
    HANSA_CO_TRY(const auto edits, co_await edits_of(name, rows_left));
    const bool drops_referrers =
        request_.remove_newer && request_.repository.value_or(name) == name && who_.may(auth::Action::remove, name);
    TaggedContent content(name, edits, {drops_referrers ? request_.to_ms : std::nullopt}, rows_left);
    for (const RestoreStep& step : page_.steps) {
      if (step.repository == name && !step.tag && step.target) content.add_image(*step.target);
    }
    HANSA_CO_RETURN_IF_ERROR(co_await read_in_steps(catalog_, std::bind_front(&TaggedContent::step, &content)));
    repository_bytes_[name] = total_size(content.sizes);
    sizes.merge(content.sizes);
    // The search starts at "team/", because other namespaces such as "team-b" sort between "team" and "team/a".
    auto next = [&](Snapshot& view) { return view.all_repositories(std::max(repository, name_space + "/"), 1); };
    HANSA_CO_TRY(const catalog::NamePage page,
                 co_await catalog_.read(catalog::Freshness::local, io::Pool::query, std::move(next)));
    repository = page.names.empty() ? "" : page.names.front();
  }
  co_return total_size(sizes);
}

io::Task<Result<registry::EndBytes>> EndState::bytes(oci::RepositoryName name) {
  if (!namespace_bytes_) namespace_bytes_.emplace(co_await measure(std::string(catalog::namespace_of(name.text()))));
  if (!*namespace_bytes_) co_return namespace_bytes_->error();
  co_return registry::EndBytes{**namespace_bytes_, repository_bytes_[name]};
}

io::Task<Result<EndState::Reasons>> EndState::expiring(const oci::RepositoryName& name,
                                                       const maintenance::RetentionPolicy& policy) {
  std::size_t rows_left = max_forecast_tags;
  HANSA_CO_TRY(const auto edits, co_await edits_of(name, rows_left));
  auto count = [&](Snapshot& view) { return view.repository_state(name); };
  HANSA_CO_TRY(const auto state, co_await catalog_.read(catalog::Freshness::local, io::Pool::query, std::move(count)));
  rows_left = max_forecast_tags;
  HANSA_CO_RETURN_IF_ERROR(spend_rows(rows_left, state ? state->tags : 0));
  auto evaluate = [&]() -> Result<Reasons> {
    // The unlimited grace period excludes attachments from the warning, since they expire only with their images.
    HANSA_TRY(auto found, expiring_tags(catalog_, name, policy, io::Duration::max(), edits));
    Reasons reasons;
    for (maintenance::Expiring& one : found) {
      if (!is_immutable(name, one.tag.tag, one.digest)) reasons.emplace(one.tag.tag, std::move(one.reason));
    }
    return reasons;
  };
  co_return co_await io::blocking(io::Pool::query, std::move(evaluate));
}

io::Task<Result<std::string>> EndState::removal_warning(const RestoreStep& step) {
  if (rules_ == nullptr || !step.target) co_return std::string();
  const oci::RepositoryName& name = step.repository;
  HANSA_CO_TRY(const maintenance::RepositoryRetention retention, rules_->retention_of(name));
  const maintenance::RetentionPolicy* const policy = retention.policy.get();
  if (!step.tag) {
    auto read = [&](Snapshot& view) { return stands_alone(view, name, *step.target); };
    HANSA_CO_TRY(const bool alone, co_await catalog_.read(catalog::Freshness::local, io::Pool::query, std::move(read)));
    if (!alone || (policy != nullptr && !policy->delete_untagged)) co_return std::string();
    co_return fmt::format("it has no tag, so garbage collection will remove it again unless {}; give it a tag",
                          policy != nullptr && policy->keep_untagged ? "keepUntagged keeps it" : "it is in use");
  }
  if (policy == nullptr || policy->keep_tags.empty()) co_return std::string();
  if (!expiring_.contains(name)) expiring_.emplace(name, co_await expiring(name, *policy));
  const Result<Reasons>& reasons = expiring_.at(name);
  if (!reasons && reasons.error().code != ErrorCode::too_many) co_return reasons.error();
  if (!reasons) {
    co_return fmt::format("retention may remove it again; with more than {} tags, only `hansa gc --dry-run` can tell",
                          max_forecast_tags);
  }
  if (!reasons->contains(*step.tag)) co_return std::string();
  co_return "retention will remove it again, because " + reasons->at(*step.tag) + "; change the rules first";
}

}  // namespace hansa::history

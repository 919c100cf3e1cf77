#include "extensions/sites/copy/source.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/io/wait.h"
#include "catalog/query/history.h"
#include "catalog/query/purges.h"
#include "catalog/records/kind_record.h"
#include "extensions/history/traced_content.h"
#include "extensions/namespaces/records.h"

namespace hansa::sites {
namespace {

Result<void> check_question(const Pairing& own, const std::string& site, const Question& question) {
  if (question.term.empty()) return {};
  if (own.self.role != Role::primary || own.self.term.id != question.term)
    return refusal(own.name() + " is not the primary");
  if (!was_set_back(own, site, question.received.value_or(0))) return {};
  return refusal(own.name() + " was rolled back to an older state, and lacks changes that this standby has");
}

// Adds the hidden tags of a manifest that was deleted and stored again to `keys`. A deletion only hides the tags that
// do not fit in its commit (H13), so those tags are not in the change feed and a standby would otherwise keep them.
Result<void> add_hidden_tags(catalog::Snapshot& view, const std::string& key, meta::Revision since,
                             std::set<std::string>& keys) {
  HANSA_TRY(const ImageKey image, parse_image_key(key));
  HANSA_TRY(const meta::Revision deleted, view.mod_of(catalog::keys::tombstone(image.repository, image.digest)));
  HANSA_TRY(const auto present, view.manifest(image.repository, image.digest));
  if (!present || deleted == 0 || present->create <= since) return {};
  return catalog::for_each_value(view, catalog::keys::tag(image.repository, {}), [&](const meta::KeyValue& tag) {
    if (tag.mod < present->create && tag.value.contains(image.digest.text())) keys.insert(tag.key);
    return Result<void>();
  });
}

Result<Page> read_changes(const Ports& ports, const Question& question) {
  HANSA_TRY(const meta::Revision head, ports.catalog.read(&catalog::Snapshot::mod_of, meta::head_key));
  jobs::FeedConsumer feed(ports.store, [](std::string_view key) { return kind_of(key) != Shared::no; });
  HANSA_RETURN_IF_ERROR(feed.start(question.cursor));
  const jobs::FeedBatch batch = feed.peek(items_per_page);

  return ports.catalog.read([&](catalog::Snapshot& view) -> Result<Page> {
    std::set<std::string> keys;
    for (const std::string& key : batch.keys) {
      if (keys.insert(key).second && kind_of(key) == Shared::manifest)
        HANSA_RETURN_IF_ERROR(add_hidden_tags(view, key, question.cursor.revision, keys));
    }
    Page page{.cursor = batch.cursor, .needs_scan = batch.rescan};
    HANSA_TRY(meta::Revision newest_access, view.mod_of(namespaces::keys::index));
    for (const std::string& key : keys) {
      HANSA_TRY(Item item, read_item(view, key));
      if (item.kind() == Shared::repository_kind) {  // Another kind changes the values of all tags and manifests.
        HANSA_TRY(const auto kind, catalog::find_or_default<catalog::KindRecord>(view, key));
        page.needs_scan = page.needs_scan || kind.record.converted;
      }
      if (is_access(item.kind()) && !item.value.is_null()) newest_access = std::max(newest_access, item.mod);
      page.items.push_back(std::move(item));
    }
    page.is_complete = page.cursor.revision >= std::max(head, newest_access);
    return page;
  });
}

Result<Page> read_differences(catalog::Snapshot& view, Question question, meta::Revision promoted_at) {
  const std::string_view prefix = catalog::prefix_of(question.kind);
  if (prefix.empty()) return refusal("this version does not copy that kind of record; upgrade it");
  HANSA_TRY(const auto rows, view.range(prefix, question.after, items_per_page));
  Page page{.until = question.until};
  if (rows.size() == items_per_page && (page.until.empty() || rows.back().key < page.until))
    page.until = rows.back().key;
  for (const meta::KeyValue& row : rows) question.hashes.try_emplace(row.key);
  std::size_t bytes = 0;
  for (const auto& [key, hash] : question.hashes) {
    if (!page.until.empty() && key > page.until) break;
    HANSA_TRY(const Json value, read_value(view, key));
    if (hash_of(value) == hash) continue;
    HANSA_TRY(page.items.emplace_back(), read_item(view, key, hash, promoted_at));
    bytes += format_json(value).size();
    if (bytes >= max_page_bytes) page.until = key;
  }
  return page;
}

Result<Page> read_gone(catalog::Snapshot& view, const Question& question) {
  HANSA_TRY(const auto name, oci::RepositoryName::parse(question.repository));
  Page page;
  for (const oci::Digest& digest : question.digests) {
    HANSA_TRY(const bool has, question.kind == Shared::purge ? history::is_kept(view, name, digest)
                                                             : view.satisfies_push(name, digest));
    if (!has) page.digests.push_back(digest);
  }
  return page;
}

Result<Page> read_purged(catalog::Snapshot& view, const Question& question) {
  HANSA_TRY(const auto name, oci::RepositoryName::parse(question.repository));
  HANSA_TRY(const auto purged, catalog::logged_purges(view, name));
  Page page;
  auto next = question.digests.empty() ? purged.begin() : purged.upper_bound(question.digests.back());
  while (next != purged.end() && page.digests.size() < items_per_page) page.digests.push_back(*next++);
  return page;
}

}  // namespace

io::Task<Result<Page>> answer_question(const Ports& ports, std::string site, std::string verb, Question question) {
  // Read the role before the changes, so that a complete page with a switch id covers every write before that switch.
  HANSA_CO_TRY(const Pairing own, ports.catalog.read(require_pairing));
  HANSA_CO_RETURN_IF_ERROR(check_question(own, site, question));
  const auto read = [&]() -> Result<Page> {
    if (verb == "changes") return read_changes(ports, question);
    if (verb == "gone") return ports.catalog.read(read_gone, question);
    if (verb == "purged") return ports.catalog.read(read_purged, question);
    return ports.catalog.read(read_differences, question, own.self.promoted_at);
  };
  const io::Pool pool = verb == "purged" ? io::Pool::query : io::Pool::metadata;
  HANSA_CO_TRY(Page page, co_await io::blocking(pool, read));
  page.switch_id = own.self.switch_id;
  if (!question.received || (page.items.empty() && !page.needs_scan)) co_return page;
  HANSA_CO_TRY(const auto group, ports.catalog.read(catalog::find_or_default<Group>, group_key));
  const auto count = [&](Pairing& now) -> Result<void> {
    HANSA_RETURN_IF_ERROR(check_question(now, site, question));
    page.serial = ++now.progress.sent[site];
    if (verb == "changes") now.progress.last_sent[site] = {page.cursor.revision, group.create};
    return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await change_pairing(ports.catalog, count));
  co_return page;
}

io::Task<Result<Page>> Source::ask(const char* verb, Question question) {
  question.term = term;
  question.received = received;
  HANSA_CO_TRY(Page page, co_await link.ask<Page>(verb, json_of(question)));
  for (const Item& item : page.items) {
    if (item.kind() == Shared::no || !(item.value.is_null() || item.value.is_object()))
      co_return refusal("this version cannot copy the record " + item.key + "; upgrade this site");
  }
  if (received) received = std::max(*received, page.serial);
  co_return page;
}

io::Task<Result<std::set<oci::Digest>>> Source::ask_purged(oci::RepositoryName name) {
  std::set<oci::Digest> purged;
  for (Question question{.repository = name.text()};;) {
    HANSA_CO_TRY(const Page page, co_await ask("purged", question));
    purged.insert(page.digests.begin(), page.digests.end());
    if (page.digests.size() < items_per_page) co_return purged;
    question.digests = {page.digests.back()};
  }
}

io::Task<Result<std::vector<Item>>> Scan::next(Source& source) {
  Question question{.kind = kind_, .after = after_};
  const auto read = [&question](catalog::Snapshot& view) -> Result<void> {
    HANSA_TRY(const auto rows, view.range(catalog::prefix_of(question.kind), question.after, items_per_page));
    if (rows.size() == items_per_page) question.until = rows.back().key;
    for (const meta::KeyValue& row : rows) {
      HANSA_TRY(const Json value, read_value(view, row.key));
      if (!value.is_null()) question.hashes[row.key] = hash_of(value);
    }
    return {};
  };
  HANSA_CO_RETURN_IF_ERROR(
      co_await source.link.ports->catalog.read(catalog::Freshness::local, io::Pool::metadata, read));
  HANSA_CO_TRY(Page page, co_await source.ask("differences", question));
  compared_ += std::max(question.hashes.size(), page.items.size());
  after_ = page.until;
  if (after_.empty()) kind_ = static_cast<Shared>(std::to_underlying(kind_) + 1);
  co_return std::move(page.items);
}

}  // namespace hansa::sites

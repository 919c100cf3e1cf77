#include "extensions/sites/copy/additions.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "catalog/jobs/parallel.h"
#include "catalog/plan/plan_kind.h"
#include "catalog/plan/plan_parts.h"
#include "catalog/records/push_order.h"
#include "extensions/sites/copy/access.h"
#include "extensions/sites/copy/download.h"
#include "registry/manifest_loader.h"

namespace hansa::sites {
namespace {

constexpr io::Duration max_turn_wait = std::chrono::hours(24);

std::string_view cause_of_addition(const Item& item) {
  return item.cause.empty() ? catalog::cause::push : std::string_view(item.cause);
}

Result<catalog::Plan> plan_copied_tag(const catalog::Planning& planning, const Item& item) {
  HANSA_TRY(const Json own, read_value(planning.view, item.key));
  if (own == item.value) return catalog::Plan{};
  HANSA_TRY(const ImageKey image, parse_image_key(item.key));
  HANSA_TRY(auto record, catalog::decode<catalog::TagRecord>(item.record));
  HANSA_TRY(const auto manifest, planning.view.manifest(image.repository, record.digest));
  if (!manifest) return waits();
  // The primary's revisions mean nothing here, so the time of the push ranks the tag (ADR 65).
  const catalog::PushTime pushed = catalog::push_time_of(record).as_copy();
  record.pushed_mod = 0;
  record.extra.clear();
  catalog::set_push_time(record, pushed);
  if (own.contains("guessed") && pushed.is_from_guess() && json_string(own, "digest") == record.digest.text()) {
    // Keep the tag's position in the push order, because the primary has only confirmed an estimated push time.
    HANSA_TRY(const auto stored, catalog::find_or_default<catalog::TagRecord>(planning.view, item.key));
    catalog::set_push_order(record, catalog::push_order_of(stored.record, stored.mod));
  }
  catalog::Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(catalog::add_push_guards(planning, image.repository, draft));
  HANSA_TRY(const meta::Revision mod, planning.view.mod_of(item.key));
  draft.replace(item.key, mod, record);
  return std::move(draft).plan(cause_of_addition(item));
}

// Plans a push, and gives its record the primary's pushers, times and marks.
Result<catalog::Plan> plan_copied_manifest(const catalog::Planning& planning, const Item& item,
                                           const catalog::ManifestPut& put) {
  HANSA_TRY(catalog::Plan plan, catalog::plan_put_manifest(planning, put));
  HANSA_TRY(auto record, catalog::decode<catalog::ManifestRecord>(item.record));
  catalog::ManifestRecord parsed = catalog::make_manifest_record(*put.manifest);
  record.references = std::move(parsed.references);
  record.annotations = std::move(parsed.annotations);
  record.details_in_body = parsed.details_in_body;
  const catalog::PushTime pushed = catalog::push_time_of(record).as_copy();
  record.pushed_mod = 0;
  record.extra.clear();
  catalog::set_push_time(record, pushed);
  std::ranges::find(plan.commit->puts, item.key, &meta::Put::key)->value =
      catalog::ManifestRecord::codec.write(record, planning.operation);
  plan.cause = cause_of_addition(item);
  return plan;
}

// Makes the repository hosted if the change shows that the primary hosts it. A cache of that name is dropped.
io::Task<Result<void>> take_kind_of_primary(const Writer& writer, const Change& change) {
  const Shared kind = change.item->kind();
  if (kind != Shared::repository_kind && kind != Shared::manifest && kind != Shared::tag) co_return {};
  HANSA_CO_TRY(const auto name, oci::RepositoryName::parse(repository_in(change.item->key)));
  const auto plan = [&](const catalog::Planning& planning) {
    if (mutant(Mutant::standby_keeps_cache)) return catalog::plan_change_kind(planning, name, {});
    return catalog::plan_drop_cache(planning, name, catalog::AfterDrop::hosted);
  };
  while (true) {
    HANSA_CO_TRY(const auto own, writer.ports.catalog.read(catalog::kind_record, name));
    if (own.mod != 0 && own.record.kind == catalog::RepositoryKind::hosted) co_return {};
    HANSA_CO_RETURN_IF_ERROR(co_await writer.submit({&change, 1}, plan));
  }
}

}  // namespace

io::Task<Result<void>> Additions::copy(std::span<const Change> changes) {
  while (!changes.empty()) {
    HANSA_CO_TRY(const auto turn, co_await turns_.take(max_turn_wait));
    std::vector<Result<Content>> contents(std::min(changes.size(), changes_per_turn), Content{});
    const auto fetch_one = [&](std::size_t i) -> io::Task<Result<void>> {
      contents[i] = co_await fetch(changes[i]);
      co_return {};
    };
    HANSA_CO_RETURN_IF_ERROR(co_await jobs::run_parallel(contents.size(), contents.size(), fetch_one));
    for (std::size_t i = 0; i < contents.size(); ++i) {
      const Result<void> stored = co_await store(changes[i], contents[i]);
      if (!stored && stored.error().code == ErrorCode::cancelled) co_return stored;
      backlog_.finish(changes[i], stored, ports_.clock.boot());
    }
    changes = changes.subspan(contents.size());
  }
  co_return {};
}

io::Task<Result<Additions::Content>> Additions::fetch(const Change& change) {
  const Item& item = *change.item;
  if (*change.is_outdated) co_return waits();
  HANSA_CO_RETURN_IF_ERROR(co_await take_kind_of_primary(writer_, change));
  if (item.kind() != Shared::manifest) co_return Content{};
  HANSA_CO_TRY(const Json own, ports_.catalog.read(read_value, item.key));
  if (own == item.value) co_return Content{};

  HANSA_CO_TRY(const ImageKey image, parse_image_key(item.key));
  HANSA_CO_TRY(auto stream, co_await primary_.link.open(image.repository, image.digest, 0));
  HANSA_CO_TRY(std::string text, co_await io::read_to_end(std::move(stream), oci::max_manifest_size));
  const auto parse = [&]() -> Result<oci::Manifest> {
    if (oci::Digest::compute(image.digest.algorithm(), as_bytes(text)) != image.digest)
      return make_error(ErrorCode::corrupt, "the primary has sent a manifest with another digest");
    return oci::parse_manifest(json_string(item.value, "mediaType"), as_bytes(text));
  };
  HANSA_CO_TRY(oci::Manifest manifest, co_await registry::offload_if_large(text.size(), parse));

  const std::vector<catalog::ReferenceItem> references = catalog::references_of(manifest);
  const auto copy_one = [&](std::size_t i) -> io::Task<Result<void>> {
    // Child manifests are copied as separate items.
    if (references[i].kind == catalog::ReferenceKind::child) co_return {};
    const Result<void> copied = co_await copy_blob(change, image.repository, references[i].descriptor.digest);
    const bool is_absent = !copied && copied.error().code == ErrorCode::not_found;
    co_return is_absent && !catalog::is_required(references[i].kind) ? Result<void>() : copied;
  };
  HANSA_CO_RETURN_IF_ERROR(co_await jobs::run_parallel(references.size(), parallel_blobs, copy_one));
  co_return Content{io::share_bytes(std::move(text)), std::make_shared<const oci::Manifest>(std::move(manifest))};
}

io::Task<Result<void>> Additions::copy_blob(const Change& change, const oci::RepositoryName& name,
                                            const oci::Digest& digest) {
  HANSA_CO_TRY(const auto only, co_await digests_.take(digest.text(), max_turn_wait));
  HANSA_CO_TRY(const auto here, ports_.catalog.read(&catalog::Snapshot::blob, name, digest));
  HANSA_CO_TRY(const auto sources,
               ports_.catalog.read(&catalog::Snapshot::repositories_with_blob, digest, registry::max_mount_candidates));
  const auto source =
      std::ranges::find_if(sources, [&](const auto& one) { return ports_.plane.shares_store(one, name); });
  if (here || source != sources.end()) {
    const catalog::Mount mount{name, here ? name : *source, digest};
    HANSA_CO_TRY(const bool is_available, co_await ports_.plane.is_available(mount.from, digest));
    const auto plan = [&](const catalog::Planning& planning) {
      return here ? catalog::plan_renew_blob(planning, name, digest) : catalog::plan_mount(planning, mount);
    };
    if (is_available) {
      if ((co_await writer_.submit({&change, 1}, plan)).has_value()) co_return {};
    }
  }
  HANSA_CO_TRY(const auto permit, co_await downloads_.take(max_turn_wait));
  const auto check_wanted = [&change] { return *change.is_outdated ? Result<void>(waits()) : Result<void>(); };
  const auto guard = [&](catalog::Planner link) { return writer_.guarded({&change, 1}, std::move(link)); };
  co_return co_await download_blob(primary_.link, {name, digest, check_wanted, guard});
}

io::Task<Result<void>> Additions::store(const Change& change, const Result<Content>& content) {
  if (!content) co_return content.error();
  if (content->manifest) co_return co_await store_manifest(change, *content);
  if (change.item->kind() == Shared::manifest) co_return {};
  const auto plan = [&](const catalog::Planning& planning) {
    return change.item->kind() == Shared::tag ? plan_copied_tag(planning, *change.item)
                                              : plan_records(planning, {&change, 1}, Extent::everything);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await writer_.submit({&change, 1}, plan));
  co_return {};
}

io::Task<Result<void>> Additions::store_manifest(const Change& change, const Content& content) {
  HANSA_CO_TRY(const ImageKey image, parse_image_key(change.item->key));
  for (const oci::Descriptor& child : content.manifest->children) {
    const std::string key = catalog::keys::manifest(image.repository, child.digest);
    if (backlog_.will_add(key) && !ports_.catalog.read(catalog::has_record, key).value_or(false)) co_return waits();
  }
  HANSA_CO_TRY(auto stored, co_await ports_.plane.put(image.repository, image.digest, *content.body));
  catalog::ManifestPut put;
  put.repository = image.repository;
  put.digest = image.digest;
  put.manifest = content.manifest;
  put.check_sizes = false;
  put.is_standby_copy = true;
  const catalog::Planner planner = writer_.guarded({&change, 1}, [&](const catalog::Planning& planning) {
    return plan_copied_manifest(planning, *change.item, planning.with_durability(put));
  });
  co_return co_await ports_.plane.commit(std::move(stored), {.planner = planner, .weight = catalog::Weight::heavy});
}

}  // namespace hansa::sites

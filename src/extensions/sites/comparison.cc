#include "extensions/sites/comparison.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/mutant.h"
#include "base/size_text.h"
#include "base/strings.h"
#include "extensions/history/requests.h"
#include "extensions/namespaces/readers.h"
#include "extensions/sites/purged_copies.h"
#include "extensions/sites/state/grants.h"

namespace hansa::sites {
namespace {

constexpr std::size_t max_detail_bytes = 16 * KiB;

// Writes the times of an item's value, which are Unix milliseconds, in the form of RFC 3339.
Json with_readable_times(Json value) {
  constexpr std::array<std::string_view, 9> times = {"pushed",    "created",      "deleted",
                                                     "expires",   "secretSet",    "passwordSet",
                                                     "confirmed", "unboundSince", "limitedSince"};
  if (!value.is_object()) return value;
  for (const auto& field : value.items()) {
    Json& one = field.value();
    if (one.is_number_integer() && std::ranges::count(times, field.key()) > 0) {
      one = one == 0 ? std::string("never") : history::format_instant(one.get<std::int64_t>());
    } else {
      one = with_readable_times(std::move(one));
    }
  }
  return value;
}

bool is_secret_field(std::string_view name) {
  return name == "hash" || name == "password" || name.ends_with("Stamp");
}

// Returns true if a field at any depth has a secret or the hash of one.
bool has_secret_field(const Json& value) {
  if (!value.is_structured()) return false;
  for (const auto& field : value.items()) {
    if (is_secret_field(field.key()) || has_secret_field(field.value())) return true;
  }
  return false;
}

// Formats `value`. If both arguments are arrays, omits the elements that `other` also contains.
std::string shown_beside(const Json& value, const Json& other) {
  if (!value.is_array() || !other.is_array()) return format_json(value);
  Json own = Json::array();
  for (const Json& one : value) {
    if (std::find(other.begin(), other.end(), one) == other.end()) own.push_back(one);
  }
  return format_json(own);
}

std::string describe_values(const Json& own_value, const Json& other_value, const std::string& site) {
  const Json own = with_readable_times(own_value);
  const Json other = with_readable_times(other_value);
  if (own.is_null() || other.is_null()) return own.is_null() ? "only at " + site : "only here";
  Json both = own;
  both.update(other);
  std::string text;
  for (const auto& field : both.items()) {
    const std::string& name = field.key();
    const Json& here = json_member(own, name);
    const Json& there = json_member(other, name);
    if (here == there) continue;
    if (name == "oldSecrets" && here.empty()) {
      strings::append_item(text, "; ", "only " + site + " has an old secret, which `hansa robots revoke-old` ends");
      continue;
    }
    const bool is_secret = is_secret_field(name) || has_secret_field(here) || has_secret_field(there);
    strings::append_item(text, "; ",
                         is_secret ? name + " differs"
                                   : fmt::format("{} {} here, {} at {}", name, shown_beside(here, there),
                                                 shown_beside(there, here), site));
  }
  return text.size() <= max_detail_bytes ? text : text.substr(0, max_detail_bytes) + " [truncated]";
}

// Returns Difference::parts. The export of an index needs all child manifests, even those that the other site has.
Result<std::vector<std::string>> parts_of(catalog::Snapshot& view, const Item& item) {
  HANSA_TRY(ImageKey image, parse_image_key(item.key));
  if (item.kind() == Shared::tag) {
    HANSA_TRY(image.digest, oci::Digest::parse(json_string(item.value, "digest")));
  }
  std::set<std::string> parts;
  for (std::vector open{image.digest}; !open.empty();) {
    const oci::Digest digest = open.back();
    open.pop_back();
    if (!parts.insert(image.repository.text() + "@" + digest.text()).second) continue;
    HANSA_TRY(const auto references, view.references(image.repository, digest));
    if (references) open.insert(open.end(), references->children.begin(), references->children.end());
  }
  parts.insert(name_in(item.key));
  return std::vector(parts.begin(), parts.end());
}

// Returns the revision up to which the new primary had copied this site before its promotion, or 0 if that is unknown.
Result<meta::Revision> read_sent_until(catalog::Snapshot& view, const Pairing& own) {
  const Term& term = own.self.term;
  const auto sent = own.progress.last_sent.find(term.primary);
  if (term.base.term != own.self.led_term || sent == own.progress.last_sent.end()) return meta::Revision{0};
  HANSA_TRY(const auto group, view.get(group_key));
  HANSA_TRY(const meta::Revision noted_at, view.mod_of(std::string(progress_key)));
  const bool is_same_store = group && group->create == sent->second.paired_at && noted_at > sent->second.revision;
  return is_same_store ? std::min(term.base.revision, sent->second.revision) : 0;
}

// See Difference::changed_there.
Result<bool> is_changed_there(catalog::Snapshot& view, const Item& own, const Item& other, meta::Revision sent_until) {
  const bool is_unsent = unsent_kind(own, other, sent_until) == unsent_image;
  if (own.kind() == Shared::tag)
    return is_unsent && (other.value.is_null() ? other.deleted_in_term : other.changed_in_term);
  if (own.kind() != Shared::manifest || own.value.is_null() || !other.value.is_null()) return false;
  if (!is_unsent) return true;
  // A new tag pushes its manifest again, so only the first push shows whether the other site has received it.
  HANSA_TRY(const ImageKey image, parse_image_key(own.key));
  HANSA_TRY(const meta::Revision hosted_at, view.mod_of(catalog::key_name::repository_kind + image.repository.text()));
  HANSA_TRY(const auto stored, view.get(own.key));
  return std::max(stored->create, hosted_at) <= sent_until;
}

// Returns true if this site was restored from a backup whose changes have all reached the primary. Only a forced
// promotion loses changes.
bool is_restored_from_sent_backup(const Self& self) {
  return self.backup_ms != 0 && (self.term.forced_ms == 0 || self.backup_ms <= self.term.base.time_ms);
}

Result<Difference> read_difference(catalog::Snapshot& view, const Self& self, meta::Revision sent_until,
                                   const Source& source, Item other) {
  HANSA_TRY(Item own, read_item(view, other.key, hash_of(other.value)));
  const std::string& site = source.link.site.name;
  Difference difference{site, label_of(own.key), describe_values(own.value, other.value, site)};
  const std::string user = json_string(own.value.is_null() ? other.value : own.value, "user");
  if (own.kind() == Shared::revocation) difference.item = "sessions and tokens";
  if (!user.empty()) difference.item += " of " + user;
  if (source.term.empty()) return difference;
  if (is_access(own.kind())) {
    // A suspension is a precaution of a restore, and not a change that the primary should get.
    own.value = without_suspensions(own.kind(), std::move(own.value));
    other.value = without_suspensions(own.kind(), std::move(other.value));
    if (own.value == other.value) return difference;
    difference.detail = describe_values(own.value, other.value, site);
  }
  difference.unsent = unsent_kind(own, other, sent_until);
  // The clocks of the sites may differ, so the images of a backup are exported in any case.
  if (is_restored_from_sent_backup(self) && difference.unsent != unsent_image) difference.unsent.clear();
  // At a newly joined site, no difference counts as a revocation, because the site never had the primary's records.
  if (self.is_newcomer && difference.unsent != unsent_image)
    difference.unsent = own.value.is_null() ? "" : unsent_change;
  HANSA_TRY(const bool is_changed, is_changed_there(view, own, other, sent_until));
  if (is_changed) difference.changed_there = name_in(own.key);
  if (difference.unsent == unsent_image) {
    HANSA_TRY(difference.parts, parts_of(view, own));
    HANSA_TRY(const auto home, namespaces::read_namespace_access(view, namespace_in(own.key)));
    difference.annotations = oci::home_annotations(home);
    difference.is_in_doubt = sent_until == 0;
    difference.pushed_before_ms = self.is_newcomer ? 0 : self.term.forced_ms;
  } else if (!difference.unsent.empty() && own.value.is_null()) {
    difference.detail = "deleted here, or never received; ignore this line unless you know of that delete";
  } else if (!difference.unsent.empty() && own.kind() == Shared::purge) {
    difference.detail = fmt::format(
        "{} may lack a purge in this repository; delete the same images there, and repeat `hansa history "
        "purge`",
        site);
  } else if (!difference.unsent.empty() && own.kind() == Shared::blob_deletion) {
    difference.detail = site + " may lack the delete of a blob in this repository; repeat it there";
  } else if (own.kind() == Shared::repository_kind && other.value.is_null() && other.changed_in_term) {
    difference.detail = fmt::format(
        "a cache at {}, which serves an upstream's images under this name; run `hansa sync set-kind {} hosted --drop` "
        "there",
        site, name_in(own.key));
  } else if (!difference.unsent.empty() && other.changed_in_term) {
    difference.detail += "; " + site + " has changed it since its promotion, so that value may be the newer one";
  }
  return difference;
}

// Returns Difference::purged_copies for a repository whose purges differ between the sites.
io::Task<Result<std::map<std::string, std::string>>> copies_of_purges(Source& other, const Item& stamp,
                                                                      const std::set<std::string>& only_here) {
  HANSA_CO_TRY(const auto name, oci::RepositoryName::parse(repository_in(stamp.key)));
  HANSA_CO_TRY(const auto purged, co_await other.ask_purged(name));
  const auto find = [&](catalog::Snapshot& view) { return find_purged_copies(view, name, purged, only_here); };
  co_return co_await other.link.ports->catalog.read(catalog::Freshness::local, io::Pool::query, find);
}

// No export has a deleted manifest, and the new primary's push mirrors may never have heard of it.
Difference deleted_copy(const std::string& site, const std::string& manifest, const std::string& purge) {
  return {.site = site,
          .item = "manifest " + manifest,
          .detail = fmt::format("deleted here, with content of the purged {}; a push mirror may have sent it to its "
                                "target, so run `hansa history purge {}` at {} if it has the secret",
                                purge, manifest, site),
          .unsent = std::string(unsent_revocation)};
}

// Returns true if the other site has received this site's value, and has then replaced or removed it. That it once had
// the value is not enough, because a restore, an undo or an import brings an earlier value back with its push time.
// For example, a tag goes from A to B at both sites, and is then restored to A only here.
bool was_sent_and_replaced(const Item& own, const Item& other, meta::Revision sent_until) {
  if (other.lost_other_in_term) return true;
  // Before its promotion, a direct successor has only copied this site, so this site has brought the value back.
  if (sent_until != 0) return false;
  namespace cause = catalog::cause;
  return other.had_other && own.cause != cause::restore && own.cause != cause::undo && own.cause != cause::import;
}

}  // namespace

std::string_view unsent_kind(const Item& own, const Item& other, meta::Revision sent_until) {
  const Shared kind = own.kind();
  if (kind == Shared::tag || kind == Shared::manifest) {
    const bool is_by_user = own.cause == catalog::cause::deletion || own.cause == catalog::cause::restore;
    if (own.value.is_null()) return own.had_other && is_by_user ? unsent_revocation : "";
    if (own.written_at <= sent_until) return {};
    const bool has_arrived =
        !other.value.is_null() && json_string(own.value, "digest") == json_string(other.value, "digest");
    const bool is_sent = has_arrived || was_sent_and_replaced(own, other, sent_until);
    return is_sent || mutant(Mutant::rejoin_without_export) ? "" : unsent_image;
  }
  const bool is_stamp = kind == Shared::revocation || kind == Shared::purge || kind == Shared::blob_deletion;
  const bool is_change_of_other = own.value.is_null()
                                      ? other.created_in_term || is_stamp
                                      : own.mod <= sent_until && (other.value.is_null() || other.changed_in_term);
  if (is_change_of_other) return {};
  return is_stamp || (is_access(kind) && revokes(kind, other.value, own.value)) ? unsent_revocation : unsent_change;
}

io::Task<Result<void>> compare_with(const Pairing& own, Source other, api::Progress* progress,
                                    std::function<void(Difference)> found) {
  std::set<std::string> only_here;  // Manifests. A scan compares them before the purges.
  for (Scan scan; !scan.done();) {
    HANSA_CO_TRY(const auto items, co_await scan.next(other));
    std::vector<Difference> differences;
    const auto read = [&](catalog::Snapshot& view) -> Result<void> {
      HANSA_TRY(const meta::Revision sent_until, read_sent_until(view, own));
      for (const Item& item : items) {
        HANSA_TRY(differences.emplace_back(), read_difference(view, own.self, sent_until, other, item));
      }
      return {};
    };
    HANSA_CO_RETURN_IF_ERROR(co_await other.link.ports->catalog.read(catalog::Freshness::local, io::Pool::query, read));
    for (std::size_t i = 0; i < items.size() && !other.term.empty(); ++i) {
      const Item& item = items[i];
      if (item.kind() == Shared::manifest && item.value.is_null()) only_here.insert(name_in(item.key));
      if (item.kind() != Shared::purge) continue;
      HANSA_CO_TRY(differences[i].purged_copies, co_await copies_of_purges(other, item, only_here));
      for (const auto& [copy, purge] : differences[i].purged_copies) {
        if (!only_here.contains(copy)) found(deleted_copy(other.link.site.name, copy, purge));
      }
    }
    for (Difference& difference : differences) found(std::move(difference));
    if (progress != nullptr)
      progress->update(json_of(answers::SiteProgress{.text = fmt::format("compared {} with {}",
                                                                         format_count(scan.compared(), "item", "items"),
                                                                         other.link.site.name)}));
  }
  co_return {};
}

io::Task<Result<UnsentImages>> find_unsent_images(const Pairing& own, Link primary, api::Progress* progress) {
  UnsentImages images;
  const auto add = [&](const Difference& one) { images.insert(one.parts.begin(), one.parts.end()); };
  HANSA_CO_RETURN_IF_ERROR(co_await compare_with(own, {std::move(primary), own.self.term.id}, progress, add));
  co_return images;
}

std::string fingerprint_of(const UnsentImages& images) {
  return hash_of(json_of(images));
}

}  // namespace hansa::sites

// The operations that list the vulnerabilities of many images. See host/api/admin/operation.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>

#include "base/json_schema.h"
#include "extensions/search/findings_answers.h"
#include "extensions/search/search.h"
#include "host/api/admin/operation.h"

namespace hansa::requests {

// These are not the choices of the field, because the handler accepts them in any case.
inline Json severity_shape(Schemas& schemas) {
  return schemas.of<std::string>({.choices = "CRITICAL HIGH MEDIUM LOW UNKNOWN"});
}

struct FindingSelection {
  std::string name_space = {};
  std::string repository = {};
  std::string text = {};
  std::string severity = {};
  std::string id = {};
};
void for_fields(Is<FindingSelection> auto& self, auto field) {
  const auto filter = [](const char* about) {
    return FieldRules{.about = about, .format = FieldFormat::line, .max = search::max_text_bytes};
  };
  field.sparse("namespace", self.name_space, filter("The first component of the repository's name."));
  field.sparse("repository", self.repository, filter("An exact name."));
  field.sparse("text", self.text, filter("A part of the repository's name."));
  field.sparse("severity", self.severity,
               {.about = "The image has a finding of at least this severity.", .shape = severity_shape});
  field.sparse("id", self.id, filter("The image has this vulnerability."));
}

struct FindingOverview : FindingSelection {
  static constexpr std::size_t usual_rows = 50;

  std::string by = {};
  std::uint32_t offset = 0;
  std::size_t limit = usual_rows;
};
void for_fields(Is<FindingOverview> auto& self, auto field) {
  for_fields(as_base<FindingSelection>(self), field);
  field.sparse("by", self.by,
               {.about = "What a row is. The default is the level below the one that the filter names.",
                .choices = answers::finding_groupings});
  field.sparse("offset", self.offset,
               {.about = "The number of rows to skip.", .max = std::numeric_limits<std::uint32_t>::max()});
  field.sparse("n", self.limit, FindingOverview::usual_rows,
               {.about = "The most rows. More than 1,000 count as 1,000.",
                .format = FieldFormat::page_size,
                .max = search::max_overview_rows});
}

struct FindingExport : FindingSelection {
  std::string last = {};
  std::size_t limit = search::max_export_page_images;
};
void for_fields(Is<FindingExport> auto& self, auto field) {
  for_fields(as_base<FindingSelection>(self), field);
  field.sparse("last", self.last, {"The value of `next` on the previous page.", FieldFormat::line});
  field.sparse("n", self.limit, search::max_export_page_images,
               {.about = "The most images. More than 1,000 count as 1,000.",
                .format = FieldFormat::page_size,
                .max = search::max_export_page_images});
}

}  // namespace hansa::requests

namespace hansa::operations {

inline constexpr api::Operation<requests::FindingOverview, answers::VulnerabilityOverview> vulnerability_overview{{
    .id = "vulnerabilityOverview",
    .tag = api::Tag::content,
    .path = "/v2/_hansa/vulnerabilities",
    .need = api::Need::identity,
    .modes = catalog::modes::serving,
    .summary =
        "The vulnerable images that the caller may read, by namespace or repository. It needs extensions.search.cve.",
    .takes_turn = false,
}};

inline constexpr api::Operation<requests::FindingExport, answers::VulnerabilityExport> export_vulnerabilities{{
    .id = "exportVulnerabilities",
    .tag = api::Tag::content,
    .path = "/v2/_hansa/vulnerabilities/export",
    .need = api::Need::identity,
    .modes = catalog::modes::serving,
    .summary = "All affected and unchecked images that the caller may read. It needs extensions.search.cve.",
    .details = "While the search index is behind, the status is 503.",
    .takes_turn = false,
}};

}  // namespace hansa::operations

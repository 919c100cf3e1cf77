// What operators and clients can ask about scans. It needs no trivy.
//
// Thread safety: the functions may be called from any executor.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "extensions/scan/answers.h"
#include "extensions/scan/ports.h"
#include "extensions/scan/results/report_reader.h"

namespace hansa::scan {

inline constexpr std::size_t max_listed_failures = 100;

// Returns the state of the databases and the number of images in each state. Reads every manifest record. `trivy` is
// the path of the program on this node, or empty.
io::Task<Result<answers::ScanStatus>> describe_scans(const Ports& ports, std::string trivy);

// Returns the answers::ScanResult of one manifest as text, which may be too long to format on an event loop. The caller
// checks the client's permission. Fails with ErrorCode::not_found if the repository lacks the manifest.
io::Task<Result<std::string>> describe_image(const Ports& ports, ReportReader& reports, oci::RepositoryName repository,
                                             oci::Reference reference);

// Writes keys::retry or keys::update, to which all nodes react.
io::Task<Result<void>> request_work(const Ports& ports, std::string_view key);

}  // namespace hansa::scan

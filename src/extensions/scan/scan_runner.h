// ScanRunner performs one scan for the whole registry: it claims the manifest, has it analysed and records the outcome.
//
// The claim is a record under a lease. Another node can claim the manifest when the lease has ended, and the commit of
// the outcome compares the claim, so a node that has lost it records nothing.
#pragma once

#include <cstdint>
#include <memory>

#include "extensions/scan/content.h"
#include "extensions/scan/image_analyzer.h"
#include "extensions/scan/needs.h"

namespace hansa::scan {

enum class RunOutcome : std::uint8_t {
  finished,    // The manifest has a result, or needs none.
  unfinished,  // Another node has the claim, or a failure was recorded.
};

class ScanRunner {
 public:
  ScanRunner(const Ports& ports, Workspace& workspace, ImageAnalyzer& analyzer)
      : ports_(ports), workspace_(workspace), analyzer_(analyzer) {}

  // Fails if the fault is not the image's, for example if this node cannot unpack the databases or reach the metadata
  // store. That does not count as an attempt.
  io::Task<Result<RunOutcome>> run(ImageToScan target, std::shared_ptr<const Trivy> trivy, Rules rules);

 private:
  struct Job {
    ImageAnalyzer::Request request;
    Rules rules;
    Databases databases;
    Basis basis = {};
    catalog::TaskLeadership claim = {};
  };
  io::Task<Result<RunOutcome>> claim_and_scan(Job& job);
  // Completes the job from the current view. Returns false if the scan is no longer due with the job's databases.
  Result<bool> confirm(Job& job);
  io::Task<Result<void>> store_result(const Job& job, Analysis analysis);
  io::Task<Result<void>> store_failure(const Job& job, Error error);

  const Ports& ports_;
  Workspace& workspace_;
  ImageAnalyzer& analyzer_;
};

}  // namespace hansa::scan

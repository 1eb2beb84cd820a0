package copying

// ReportsTopic is where services say how they and their jobs are doing. That is true only of one cluster at one time, so no
// kind of copy gets the topic.
const ReportsTopic = "_klamm_reports"

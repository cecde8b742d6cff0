// Package web owns the page: what people see of a fleet in a browser. Every
// coordinator serves it beside the API.
//
// It is a client of that API within the same process, so its numbers are the
// API's, a caller's token is judged there, and a follower answers as it answers
// everybody. It refuses to keep state of the fleet, to write to it, and to load
// anything from elsewhere. Markup is rendered here (html/template), so names and
// texts of users stay text; charts are SVG that the style sheet colours, which is
// why no plotting library draws them: theirs bring their own colours and fonts.
//
// No page judges an amount. Each gets the API's answer through ask.go, which marks any estimate that stands in for a
// refusal, and shows that answer's warnings through trust.go.
//
// Start reading at New, then the view that you look for: each has a file and a
// template of its name. The lists of nodes, sweeps and rollouts share list.go and
// templates/parts.html. The top of assets/page.js says how a template marks the
// regions that follow the fleet, and those that answer a question.
package web

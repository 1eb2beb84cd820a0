package main

import (
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"
)

// painted returns JavaScript for the places on the canvas where a pixel satisfies a condition on r, g and b. It looks at what the
// user sees, and not at the variables of the page.
func painted(condition string) string {
	return `(() => {
		const {data, width} = document.querySelector("canvas").getContext("2d").getImageData(0, 0, 1000, 1000), places = [];
		for (let y = 0; y < 1000; y += 10) for (let x = 0; x < 1000; x += 10) {
			const [r, g, b] = data.slice(4 * (y * width + x), 4 * (y * width + x) + 3);
			if (` + condition + `) places.push(x + "," + y);
		}
		return places.join(" ");
	})()`
}

// TestTheMapInChromium also saves a picture of the page to the file that SCREENSHOT names.
func TestTheMapInChromium(t *testing.T) {
	program := os.Getenv("CHROMIUM")
	if program == "" {
		t.Skip("it needs a browser; set CHROMIUM to its path, or run interop/run examples")
	}
	url := start(t, 20*time.Millisecond)
	b := startBrowser(t, program)
	b.call("Page.navigate", object{"url": url}, nil)
	b.await(`document.getElementById("status")?.innerText.match(/Click on the map/)?.[0]`)

	for what, places := range map[string]string{
		"drivers on their way to a rider": painted("r == 0xb0 && g == 0x78 && b == 0"),
		"drivers with a rider":            painted("r == 0x20 && g == 0x60 && b == 0xc0"),
		"waiting riders":                  painted("r == 0x22 && g == 0x22 && b == 0x22"),
		"demand":                          painted("r > 220 && r - g > 40 && b > 80"),
	} {
		t.Log("waiting for", what, "to appear and change")
		first := b.await(places)
		b.await(fmt.Sprintf("(now => now != %q && now)(%s)", first, places))
	}

	// A click calls a car to a corner where simulated riders seldom are, so the request shows in the demand there.
	var x, y float64
	corner := b.await(`(box => [box.x, box.y].map(v => v + box.width / 20).join(" "))
		(document.querySelector("canvas").getBoundingClientRect())`)
	if _, err := fmt.Sscan(corner, &x, &y); err != nil {
		t.Fatal(err)
	}
	for _, event := range []string{"mousePressed", "mouseReleased"} {
		b.call("Input.dispatchMouseEvent", object{"type": event, "x": x, "y": y, "button": "left", "clickCount": 1}, nil)
	}
	b.await(`fetch("/state/demand/0,0").then(response => { window.called = response.ok }), window.called && "yes"`)

	for id, limit := range map[string]float64{"average": longestTrip / 60, "trips": 1e6, "busiest": 1e6} {
		text := b.await(fmt.Sprintf(`(n => n > 0 && String(n))(parseFloat(document.getElementById(%q).innerText))`, id))
		if n, err := strconv.ParseFloat(text, 64); err != nil || n > limit {
			t.Errorf("the page shows %s for %s", text, id)
		}
	}

	if path := os.Getenv("SCREENSHOT"); path != "" {
		var picture struct{ Data []byte }
		b.call("Page.captureScreenshot", nil, &picture)
		if err := os.WriteFile(path, picture.Data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

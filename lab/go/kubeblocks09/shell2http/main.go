// Command shell2http stands in for the program of that name, which KubeBlocks 0.9 runs for the role probe:
//
//	shell2http -port N -export-all-vars -form PATH SCRIPT
//
// It answers each request for PATH with the output of the script.
package main

import (
	"flag"
	"log"
	"net/http"
	"os/exec"
)

func main() {
	port := flag.String("port", "8080", "port to listen on")
	flag.Bool("export-all-vars", true, "ignored: the script always gets the whole environment")
	flag.Bool("form", false, "ignored: the role probe sends no fields")
	flag.Parse()
	if flag.NArg() != 2 {
		log.Fatal("the arguments must be a path and a script")
	}
	http.HandleFunc(flag.Arg(0), func(response http.ResponseWriter, request *http.Request) {
		output, err := exec.CommandContext(request.Context(), "sh", "-c", flag.Arg(1)).Output()
		if err != nil {
			log.Print(err)
		}
		_, _ = response.Write(output)
	})
	log.Fatal(http.ListenAndServe(":"+*port, nil))
}
